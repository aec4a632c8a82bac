/*
 * inquiry.h - one round of questions to the sources (sources.h) about the route of one topic.
 *
 * Sources are asked in their order until one gives a whole answer: a nameserver, or a broker that speaks for the whole
 * cluster. What other brokers say is gathered, and then all are asked that it does not name. When a nameserver
 * knows no such topic, the other nameservers are asked, but no broker.
 *
 * A source that hangs costs little. After a short time the next one is asked beside it, and the first good answer
 * counts. One that has failed last time is still asked, so that its return is noticed, but nobody waits for it.
 *
 * When a whole answer lacks a group that the route cache has, a roll call (roll_call.h) comes before the end.
 *
 * For directory.c. [loop]
 */
#ifndef CLIENT_INQUIRY_H
#define CLIENT_INQUIRY_H

#include "client/base/context.h"
#include "client/route/route.h"

struct findings {
    struct route *route; /* or NULL; belongs to whoever is told */
    bool absent;         /* somebody knows no such topic, and nobody has given a route */
    bool whole;          /* `route` or `absent` is true of the whole cluster */
    /* Without a route: ERR_NO_ROUTE, or ERR_IO when sources have failed. ERR_TLS or ERR_NO_PERMISSION when that was why
     * at each of them. */
    int err;
    char why[LMQ_ERROR_TEXT_MAX];
};
/* Called once, and never inside inquiry_start. The inquiry is gone afterwards. */
typedef void (*inquiry_fn)(void *arg, const struct findings *found);

struct inquiry;
/* `topic` is lent until the end. left_ms: how long somebody can wait, or UINT64_MAX; each source gets a share. */
struct inquiry *inquiry_start(struct lmq_client *c, const char *topic, uint64_t left_ms, inquiry_fn fn,
                              void *arg);
/* If anybody has answered, end now with that, inside this call. Otherwise it goes on. */
void inquiry_hurry(struct inquiry *q);
/* The last thing that went wrong, or who has not answered yet. */
const char *inquiry_why(const struct inquiry *q);
/* End without a call. NULL is allowed. */
void inquiry_cancel(struct inquiry *q);

#endif
