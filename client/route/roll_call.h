/*
 * roll_call.h - are the broker groups that a route leaves out down, or gone for good?
 *
 * A route does not tell the two apart, but the route cache must: a process that starts during an outage needs the
 * queues of the groups that are down. So a group leaves a topic's entry in the cache only here, and only if
 *
 *   - some broker is up: a nameserver that knows none denies every topic; and
 *   - the source does not list the group as absent (ABSENT_BROKERS). RocketMQ's has no such list.
 *
 * When the source does not answer, the cache stays as it is. For inquiry.c. [loop]
 */
#ifndef CLIENT_ROLL_CALL_H
#define CLIENT_ROLL_CALL_H

#include "client/base/context.h"
#include "client/route/route.h"

struct roll_call;
/* `told`: the whole cluster's route, or NULL for "no such topic". It and `topic` are lent until roll_call_free.
 * Returns NULL when no group is missing, or nobody can be asked. Otherwise `done` is started at the end. */
struct roll_call *roll_call_start(struct lmq_client *c, const char *topic, const struct route *told,
                                  struct timer *done);
/* Also before it is done. NULL is allowed. */
void roll_call_free(struct roll_call *k);

#endif
