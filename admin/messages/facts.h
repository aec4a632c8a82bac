/* facts.h - what MESSAGE_FACTS would answer (docs/internals/formats/trace.md), put together from RocketMQ's own
 * requests. */
#ifndef CLIENT_ADMIN_FACTS_H
#define CLIENT_ADMIN_FACTS_H

#include "admin/site.h"

/* The message at this position and the offsets of its groups; nothing of Raft or subscriptions. json_free(*out). */
int facts_gather(struct site site, const struct route_broker *b, int64_t position, struct json_doc **out,
                 struct err *err) MUSTCHECK;

#endif
