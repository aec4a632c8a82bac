/*
 * pop.h - the operations that read a topic by POP, whichever protocol asks: pop, peek and notification.
 *
 *   pop.c checks --> dispatcher of (group, topic) --> round.c selects --> entry --> delivery.c answers
 *                       ^            |  nothing to take
 *                       '-- waits <--'
 *
 * A message is handed out only after its lease is committed, so no leader can forget a delivery. Loop thread.
 */
#ifndef BROKER_POP_POP_H
#define BROKER_POP_POP_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/pending.h"

struct pops;
struct filters;
struct flows;
struct gather;
struct group_progress;
struct hold;
struct pulls;
struct reader_tracker;
struct recent;
struct rng;
struct subscription_queries;

enum pop_kind {
    POP_TAKE,   /* It leases messages. */
    POP_PEEK,   /* It reads messages that were never delivered, and changes nothing. */
    POP_NOTIFY, /* It only waits until a pop is likely to find messages. */
};

/* Whether a pop is FIFO. By default the group's consumeMessageOrderly decides. */
enum pop_order { POP_ORDER_OF_GROUP, POP_UNORDERED, POP_FIFO };

enum pop_status { POP_FOUND, POP_NOTHING, POP_TOO_MANY_WAIT, POP_TOO_MANY_LITE_CONSUMERS };

struct pop_result {
    enum pop_kind kind;
    enum pop_status status;
    bool fifo;
    uint32_t invisible_ms;
    int32_t client_retry_limit; /* It is the request's. */
    uint64_t pop_time_ms;
    uint64_t remaining;   /* About so many messages are left to take. */
    struct buf *messages; /* The stored messages are handed over. It is NULL if there are none. */
};

/* What a consumer asks for. Its strings are lent for the call. */
struct pop_request {
    enum pop_kind kind;
    struct str group, topic;
    int32_t queue_id;  /* A negative one stands for all queues. */
    int64_t count_max; /* POP_NOTIFY ignores it. */
    int64_t invisible_ms;
    int64_t poll_ms;            /* With 0 or less the request does not wait for messages. */
    int64_t max_attempts;       /* With 0 or less the group's retryMaxTimes decides. */
    int32_t client_retry_limit; /* The client's own maxReconsumeTimes, which only `done` uses. */
    struct str expression_type, expression;
    struct str attempt_id; /* A pop that repeats it gets the same messages again. */
    struct str client_id;  /* If it is empty, the heartbeats on the request's connection name the client. */
    enum pop_order order;
    bool is_one_per_key; /* A FIFO batch has at most one message of each key. */
    bool is_bulk;        /* count_max may be up to POP_BULK_MAX. */
    bool may_grow;   /* It asks as Java's push consumer does by default, and may get more than count_max. */
    bool from_first; /* A group without an offset begins at the first message, not at the end. */
    /* A group that consumes lite topics gets RC_ILLEGAL_OPERATION. The replica of a gRPC client may not know it yet. */
    bool refuses_lite_group;
    void (*done)(struct pending *p, const struct pop_result *result);
};

/* Serves a request. Call it from the request's handler. Unless the client goes away, one of three things follows:
 * `done` is called, req->reply gets a refusal, or the request starts over, here or at another leader. */
void pop_start(struct pops *pops, struct request *req, const struct pop_request *request);
/* Sets *count to the number of pops that wait with exactly this queue id. Returns false if the request was refused or
 * starts over. */
bool pop_count_waiting(struct pops *pops, struct request *req, const struct pop_request *request,
                       uint32_t *count);

/* One topic in a member's heartbeat. */
struct pop_subscription {
    struct str group, topic, client_id, expression_type, expression;
    bool is_pop_consumer; /* Otherwise the member pops only if the group's request mode says so. */
    bool is_repeated;     /* Its previous heartbeat had the same subscriptions. */
};
/* Returns true if the topic exists and the member pops from it. */
bool pop_is_used_by(const struct front *f, const struct pop_subscription *s);
/* The leader keeps the messages for the member's filter from now on, even before its first pop or pull. */
void pop_note_subscription(struct pops *pops, const struct pop_subscription *s);

/* ---- for modules.def ---- */

struct pops *pops_new(const struct front *f, struct flows *flows, struct pulls *pulls, struct recent *recent,
                      struct hold *hold, struct filters *filters, struct rng *rng, struct gather *gather,
                      const struct group_progress *group_progress, struct reader_tracker *reader_tracker,
                      struct subscription_queries *subscription_queries);
/* Call it after front.stopped is set: requests that are neither held nor proposed are answered. */
void pops_stop(struct pops *pops);
/* Call it after the proposals and the hold have been freed. */
void pops_free(struct pops *pops);
/* Ends the pops, also of lite topics, of the consumer that unregisters with this request. It would drop their messages,
 * which would then wait for their invisible time. A follower passes that on to its leader. */
void pops_on_unregister(struct pops *pops, const struct request *req);
/* The leader's response to a request that this follower has forwarded will not reach its client. If it was a pop, also
 * of lite topics, its messages become visible at once, and the attempt does not count. */
void pops_on_response_dropped(struct pending *p, struct str frame);

extern const struct module pops_module;

#endif
