/*
 * absent.h - broker groups that are wholly down. They are in no route, so whatever goes through a route (a sum, a
 * search, a reset) looks complete without them. Our nameservers remember them: routes/absent.h.
 */
#ifndef CLIENT_ADMIN_ABSENT_H
#define CLIENT_ADMIN_ABSENT_H

#include "admin/site.h"

/* ERR_IO names the groups of `cluster` that have `topic` and are down; NULL stands for any. The first nameserver that
 * answers is believed, as for routes. 0 also when none can tell: they are RocketMQ's, or out of reach. */
int absent_check(struct site site, const char *cluster, const char *topic, struct err *err) MUSTCHECK;
/* The same groups as an array of objects with "brokerName"; NULL when none can tell. json_free(*out). */
int absent_list(struct site site, const char *cluster, const char *topic, struct json_doc **out,
                struct err *err) MUSTCHECK;

#endif
