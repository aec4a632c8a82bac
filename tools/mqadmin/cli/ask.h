/* ask.h - how verbs find brokers, and ask them and the nameservers. Errors are those of admin/site.h. */
#ifndef TOOLS_MQADMIN_ASK_H
#define TOOLS_MQADMIN_ASK_H

#include "common/protocol/codes.h"
#include "tools/mqadmin/cli/verb.h"

/* The options for admin_targets. */
#define TARGET_OPTIONS                                \
    {'b', "brokerAddr", OPT_VALUE, "at this broker"}, \
        {'c', "clusterName", OPT_VALUE, "at all brokers of this cluster"}

struct site admin_site(const struct admin *a);

/* All broker groups that a nameserver knows, by name. Routes are given back with free(). */
int admin_cluster_load(struct admin *a, struct route **out, struct err *err) MUSTCHECK;
/* Those of one cluster, at least one; NULL: of all. */
int admin_cluster_named(struct admin *a, const char *cluster, struct route **out, struct err *err) MUSTCHECK;
/* The groups of the cluster -c; or for -b one group without a name that has this one replica. */
int admin_targets(struct admin *a, struct route **out, struct err *err) MUSTCHECK;

/* Any replica of a group answers for its leader: the leader is asked, and the others when it cannot be reached. */
int admin_ask_group(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                    struct answer *answer, struct err *err) MUSTCHECK;
/* The first nameserver that has an answer. */
int admin_ask_namesrv(struct admin *a, struct remoting_out *q, struct answer *answer,
                      struct err *err) MUSTCHECK;

/* Ask a group or one address, and parse the body. json_free(*out); it is NULL after an error. */
int admin_group_json(struct admin *a, const struct route_broker *b, struct remoting_out *q,
                     struct json_doc **out, struct err *err) MUSTCHECK;
int admin_address_json(struct admin *a, const char *address, struct remoting_out *q, struct json_doc **out,
                       struct err *err) MUSTCHECK;

/* Requests whose answer is only yes or no. */
int admin_tell(struct admin *a, const char *address, struct remoting_out *q, struct str body,
               struct err *err) MUSTCHECK;
int admin_tell_group(struct admin *a, const struct route_broker *b, struct remoting_out *q, struct str body,
                     struct err *err) MUSTCHECK;
/* Nameservers know nothing of each other: all are told, also after one has failed. */
int admin_tell_namesrvs(struct admin *a, struct remoting_out *q, struct str body, struct err *err) MUSTCHECK;

#endif
