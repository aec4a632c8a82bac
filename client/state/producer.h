/* producer.h - the state of a producer. */
#ifndef CLIENT_STATE_PRODUCER_H
#define CLIENT_STATE_PRODUCER_H

#include "client/base/context.h"

struct checker;

struct lmq_producer {
    struct lmq_client *client;
    char group[256];
    _Atomic(struct checker *) checker; /* NULL until lmq_producer_on_check; then it stays */
    TAILQ_ENTRY(lmq_producer) link;    /* [loop] */
    uint32_t turn, detour;             /* [loop] round robin: over all queues, and past a group that rests */
    TAILQ_HEAD(, open_batch) batches;  /* [loop] oldest first, see batching.h */
    struct flow *flows;                /* [loop] by queue, see ordering.h */
    uint32_t batch_count;              /* [loop] */
    uint64_t begun, flushed;           /* [loop] sends so far; and when lmq_producer_flush was called last */
    const struct remoting_cmd *answer; /* [loop] in the callback of a stored send, or for a full topic */
    pthread_mutex_t mutex;             /* guards all below */
    pthread_cond_t room;
    struct uniq uniq;
    lmq_producer_counters counters;
    /* A callback runs: its send is over, but counted until it returns. What it sends takes that room first. */
    bool ending;
    size_t ending_bytes;
    uint32_t requests; /* that wait for replies */
    bool closing;      /* lmq_producer_free has begun; written on the client's thread */
};

/* A message whose transaction is not decided, as its broker knows it. */
struct half {
    int64_t position, queue_offset;
    const char *topic, *id;
};

#endif
