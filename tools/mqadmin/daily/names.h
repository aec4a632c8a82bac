/* names.h - gathers the names of a cluster's topics, consumer groups or users. */
#ifndef TOOLS_MQADMIN_NAMES_H
#define TOOLS_MQADMIN_NAMES_H

#include "admin/share.h"
#include "tools/mqadmin/cli/verb.h"

/* Fills a zeroed set, in sorted order. `cluster` may be NULL for all. Clear the set also after an error, when it has
 * what the other broker groups have answered. */
typedef int names_loader(struct admin *a, const char *cluster, struct share_names *out, struct err *err);

names_loader names_of_topics;     /* It asks a nameserver, and so needs no permission. */
names_loader names_of_own_topics; /* It leaves out internal topics, retries and dead letters. */
names_loader names_of_groups;     /* It leaves out the brokers' own groups. */
names_loader names_of_users;

#endif
