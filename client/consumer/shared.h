/*
 * shared.h - a shared (POP) consumer. It uses the subscriptions, the handout and the listeners of other consumers, but
 * has a source for each topic and broker group instead of queues, and a lease for each message.
 *
 *   shared.c   the consumer's sources, and the calls that wait for them
 *   pop.c      fetches messages
 *   leases.c   renews, acknowledges and returns them
 *
 * Invariants: a lease is in `held`, in `due` or in one lease_call; while it is renewed, it may be in a list as well.
 * A lease is timed from when its request was sent, so it ends here no later than at the broker. The program is given
 * no message while one of the source's leases may have ended. Callbacks of requests only record the result and wake
 * the source, whose timer sends the next requests. Everything runs on the client's thread unless it says otherwise.
 */
#ifndef CLIENT_CONSUMER_SHARED_H
#define CLIENT_CONSUMER_SHARED_H

#include "client/consumer/handout.h"
#include "client/route/route.h"
#include "client/state/consumer.h"
#include "client/state/group.h"

#define SOURCE_POPS_MAX 64u /* It limits the pops that one source has in flight. */

/* A pop or a long poll. */
struct pop_call {
    struct call call;          /* This must be the first member. */
    struct pop_source *source; /* It is NULL while the call is not in flight. */
    uint64_t sent_ms;
    uint32_t wanted; /* The pop asks for so many messages. */
};

/* The messages of one subscription at one broker group. */
struct pop_source {
    struct lmq_consumer *consumer;
    struct subscription *subscription;
    struct group *group;
    struct tray tray;
    struct timer timer;
    bool woken;           /* The timer fires in the next turn of the loop. */
    uint32_t queue_count; /* The route has so many readable queues here; with 0, nothing is fetched. */
    TAILQ_ENTRY(pop_source) link;

    /* These belong to pop.c. */
    struct pop_call pops[SOURCE_POPS_MAX], long_poll;
    uint32_t requested;    /* The pops in flight ask for so many messages. */
    uint64_t backlog;      /* The broker last reported so many messages that nobody has received. */
    bool has_messages;     /* A pop is expected to return some. */
    uint64_t next_pop_ms;  /* Nothing is fetched before this time, after a failure. */
    uint64_t next_poll_ms; /* No long poll begins before this time. */
    uint64_t period_ms;    /* The current period for measuring the program's rate began then. */
    uint32_t finished_before;

    /* These belong to leases.c. Both lists use item.link. */
    struct item_list held; /* These leases are in the handout. */
    struct item_list due;  /* These wait for their last request. */
    TAILQ_HEAD(, lease_call) calls;
    uint32_t held_count, lease_count, batches;
    /* So many leases in `due` wait for a batch, or for a request of their own. */
    uint32_t due_acks, due_singles;
    size_t lease_bytes;
    uint32_t finished; /* The program has finished so many messages in the current period. */
    int64_t received;  /* This counter numbers the items, so that the tray keeps their order of arrival. */
    uint64_t renew_ms; /* No held lease needs a renewal before this time. */
    uint64_t until_ms; /* No held lease ends before this time. */
};

/* ---- shared.c: these do nothing for a consumer of another model ---- */

/* Fetches from the broker groups at which the route has readable queues, and from no others. */
void shared_take_route(struct subscription *s, const struct route *r);
/* Tells the sources that the consumer was paused or resumed, or is closing. */
void shared_wake(struct lmq_consumer *c);
/* Returns the messages that the program has not finished. No listener may run any more. */
void shared_give_back(struct lmq_consumer *c);
/* Waits for the last requests after shared_give_back, for a limited time. It runs on a thread of the program. */
void shared_await_close(struct lmq_consumer *c);
/* Frees the sources. Acknowledgements that are still unconfirmed fail with LMQ_CLOSED. */
void shared_free(struct lmq_consumer *c);
/* Implements lmq_consumer_commit; end_ms is on the monotonic clock. It runs on a thread of the program. */
lmq_status shared_await_acks(struct lmq_consumer *c, uint64_t end_ms, lmq_error *error) MUSTCHECK;
/* Returns the number of messages that this consumer holds or that nobody has received. */
uint64_t shared_lag(const struct lmq_consumer *c);

/* ---- pop.c ---- */

/* Sends as many pops as the program can use, or a long poll when the broker has no messages. */
void pop_fetch(struct pop_source *s);
/* Cancels the long poll and, if `all`, the pops, whose messages then stay invisible until their leases end. */
void pop_cancel(struct pop_source *s, bool all);

/* ---- leases.c ---- */

/* Has the source's timer fire in the next turn of the loop. */
void source_wake(struct pop_source *s);
/* Takes over a message of a pop that was sent at sent_ms. The item is appended to `fresh`, for leases_offer. If `fresh`
 * is NULL, the program does not want the message, and it is acknowledged. */
void lease_new(struct pop_source *s, struct lmq_message *m, uint64_t pop_time_ms, uint64_t sent_ms,
               struct item_list *fresh);
/* Offers new items to the program, or returns them if the consumer is paused or closing. */
void leases_offer(struct pop_source *s, struct item_list *fresh);
/* Takes an item from handout_collect, and acknowledges it or has it delivered again. */
void lease_finish(struct item *item);
/* Returns the messages that the program has not taken and, if `all`, also those that it has not finished. */
void leases_give_back(struct pop_source *s, bool all);
/* Sends the renewals, acknowledgements and returns that are due. */
void leases_send(struct pop_source *s);
/* Tells whether the broker has yet to answer for one of the consumer's first `count` finished deliveries. */
bool leases_are_pending(const struct pop_source *s, uint64_t count);
/* Cancels all requests and frees all leases, none of which may be held. */
void leases_free(struct pop_source *s);

#endif
