/*
 * consumer.h - the state of a consumer and its subscriptions, which heartbeats and telemetry read as well.
 * It belongs to the client's thread unless it says otherwise.
 */
#ifndef CLIENT_STATE_CONSUMER_H
#define CLIENT_STATE_CONSUMER_H

#include <stdatomic.h>

#include "client/base/context.h"
#include "client/message/item.h"
#include "client/rpc/line.h"
#include "common/protocol/codes.h"

struct subscription {
    struct call asked; /* first: who is in the group (38) */
    struct lmq_consumer *consumer;
    char topic[256];
    int64_t version;
    bool sql;             /* `expression` is a condition; else tags */
    bool all;             /* no tags are compared here */
    bool asking, wanting; /* 38, or the route, is under way */
    bool outdated;        /* something has changed since 38 was sent */
    bool routed;          /* its brokers have had our heartbeat */
    uint32_t ask_at;      /* which broker of the route is asked, modulo their number */
    struct group *group;  /* of `asked` */
    uint32_t members;     /* of the consumer group, when queues were last shared out */
    uint64_t doubt_ms;    /* since when a broker names fewer, see rebalance.c; 0: none does */
    TAILQ_ENTRY(subscription) link;
    char expression[]; /* as given */
};

TAILQ_HEAD(wishes, wish);
TAILQ_HEAD(queue_list, process_queue);

struct listeners;
struct local_offsets;
struct once;

/* The state that only a consumer of the model LMQ_SHARED has. */
struct shared_state {
    lmq_ack_callback on_ack; /* or NULL; set before the start */
    void *on_ack_arg;
    atomic_uint demand; /* how many messages the program can take at once; any thread */
    TAILQ_HEAD(, pop_source) sources;
    uint64_t finished;    /* deliveries so far; it numbers them for lmq_consumer_commit */
    uint64_t failed_acks; /* since the last lmq_consumer_commit */
};

struct lmq_consumer {
    struct lmq_client *client;
    char group[256];
    lmq_model model;
    /* Set before the start. */
    bool orderly, started;
    char once_by[128]; /* the property that is the key; "": there is no idempotence table */
    struct once *once; /* or NULL */
    lmq_queue_callback on_queue;
    void *on_queue_arg;
    struct handout *handout;
    uint64_t trace_mark;         /* random: with a token it names a delivery in trace records */
    struct listeners *listeners; /* NULL: the program polls */
    struct worker *worker;       /* queue callbacks, and files of a broadcasting consumer */
    TAILQ_HEAD(, subscription) subscriptions;
    /* consumer_obey: groups.c, where requests arrive, is below it. */
    void (*on_request)(struct lmq_consumer *c, struct line *line, const struct remoting_cmd *cmd);
    lmq_queue *assigned; /* by the program; NULL: the members share the queues out */
    size_t assigned_count;
    struct queue_list queues;
    struct queue_list leaving;
    struct item_list retries; /* by nothing; `due_ms` says when */
    struct group
        *has_retries; /* it took a message back, and had no queue for retries that we knew of, or NULL */
    uint64_t retries_wanted_ms; /* when that was */
    struct timer rebalance, persist, tick, relock;
    bool rebalance_soon, ticking, closing, paused;
    bool quiet; /* closing, and no listener runs any more: what is still out is not waited for */
    struct local_offsets *local; /* broadcasting */
    struct direct *direct;       /* see direct.c; or NULL */
    uint64_t made_ms;            /* wall clock */
    struct wishes wishes;        /* of threads that wait for offsets or queues */
    struct shared_state shared;
    TAILQ_ENTRY(lmq_consumer) link;
};

/* The consumer lets brokers say which queues are its own. */
static inline bool consumer_is_sticky(const struct lmq_consumer *c)
{
    return c->model == LMQ_CLUSTERING && strcmp(c->client->options.strategy, "STICKY") == 0;
}

/* The program has assigned the queues. It does not know those of the retry topic, so they are shared out as usual. */
static inline bool subscription_is_by_hand(const struct subscription *s)
{
    return s->consumer->assigned && !str_starts(str_of(s->topic), RETRY_PREFIX);
}

#endif
