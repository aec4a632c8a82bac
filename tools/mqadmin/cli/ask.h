/* ask.h - how verbs find the brokers that their options name. Errors are those of admin/site.h. */
#ifndef TOOLS_MQADMIN_ASK_H
#define TOOLS_MQADMIN_ASK_H

#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/verb.h"

/* The options for admin_targets. */
#define TARGET_OPTIONS                                \
    {'b', "brokerAddr", OPT_VALUE, "at this broker"}, \
        {'c', "clusterName", OPT_VALUE, "at all brokers of this cluster"}

/* The options for admin_chosen. */
#define BROKER_OPTIONS                                     \
    {'b', "brokerAddr", OPT_VALUE, "at this broker only"}, \
        {'c', "clusterName", OPT_VALUE, "in this cluster only"}

/* The broker groups of one cluster, at least one; NULL: of all. Routes are given back with free(). */
int admin_cluster_named(struct admin *a, const char *cluster, struct route **out, struct err *err) MUSTCHECK;
/* The groups of the cluster -c; or for -b one group without a name that has this one replica. */
int admin_targets(struct admin *a, struct route **out, struct err *err) MUSTCHECK;
/* The same, but without both options all groups. */
int admin_chosen(struct admin *a, struct route **out, struct err *err) MUSTCHECK;

/* The option `letter` as a field of the request, if it is given. */
void admin_put_option(const struct admin *a, struct remoting_out *q, const char *field, char letter);

/* Nameservers know nothing of each other: all are told, also after one has failed. */
int admin_tell_namesrvs(struct admin *a, struct remoting_out *q, struct str body, struct err *err) MUSTCHECK;

#endif
