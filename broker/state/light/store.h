/* store.h - the member of struct state that holds the light queues, and the hook of apply.c. */
#ifndef BROKER_STATE_LIGHT_STORE_H
#define BROKER_STATE_LIGHT_STORE_H

#include "broker/state/light/light.h"

/* Zeroed memory is empty. */
struct light_store {
    struct light_queue **buckets; /* There are counts.buckets of them. */
    uint32_t bucket_capacity;     /* the least power of two that is not below their number */
    struct light_counts counts;
    struct light_group *groups, *groups_by_id;
    struct lite_audience *audiences;
    struct light_watcher watcher;
    /* The checkpoint's records come in key order, and each belongs to the last one of the kind above it. */
    struct {
        struct light_row *rows; /* of the chunks that precede their queue's own record */
        uint32_t count, capacity;
        uint64_t id, first;
        struct light_queue *queue;
        struct lite_client *client;
    } loading;
};

/* Appends a message of topic `t`, stored at `position`, to the light queues that it names. */
void light_dispatch(struct state *s, const struct topic *t, const struct message *m, uint64_t position);

/* Lets the kept rows from this offset on outlive the log; none, if that is the queue's end or beyond. */
void light_hold(struct state *s, struct light_queue *q, uint64_t offset);

#endif
