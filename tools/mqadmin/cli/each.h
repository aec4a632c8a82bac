/*
 * each.h - the same thing at many brokers. One that fails does not keep the others from their turn; every failure is
 * told, and the last one is returned.
 */
#ifndef TOOLS_MQADMIN_EACH_H
#define TOOLS_MQADMIN_EACH_H

#include "tools/mqadmin/cli/ask.h"

typedef int each_group_fn(struct admin *a, const struct route_broker *b, void *arg, struct err *err);
typedef int each_replica_fn(struct admin *a, const struct route_broker *b, const struct route_replica *r,
                            struct err *err);

/* ERR_NO_ROUTE and ERR_NOT_FOUND ("not at this broker") are failures only if no group has succeeded. */
int each_group(struct admin *a, const struct route *groups, each_group_fn *fn, void *arg,
               struct err *err) MUSTCHECK;
/* For the groups of admin_chosen. */
int each_chosen(struct admin *a, each_group_fn *fn, void *arg, struct err *err) MUSTCHECK;
/* These are for the brokers that -b or -c name: admin_targets. */
int each_target(struct admin *a, each_group_fn *fn, void *arg, struct err *err) MUSTCHECK;
int each_replica(struct admin *a, each_replica_fn *fn, struct err *err) MUSTCHECK;

/* A request, and the line for each group that has obeyed: its address between `before` and `after`; NULL: no line. */
struct errand {
    struct remoting_out *q;
    struct str body;
    const char *before, *after;
};
each_group_fn each_tell; /* arg: an errand */

#endif
