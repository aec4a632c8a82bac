/*
 * watches.h - who waits for the messages of which queue, and in which order they are woken.
 *
 * An arrival costs the same however many wait: it only makes whole lists due, from which the owner takes one watch at
 * a time. Queues take turns. When a watch is due depends on its filter:
 *
 *   none        at the next message
 *   a few tags  at the next message that may match; after others within WATCH_UNMATCHED_MS, so that its offset moves on
 *   any other   at the next *pass* over all such watches of the queue. The more they are, the longer passes lie apart.
 *
 * Loop thread.
 */
#ifndef BROKER_FILTER_WATCHES_H
#define BROKER_FILTER_WATCHES_H

#include "broker/pipeline/filter/tag_index.h"
#include "common/runtime/loop.h"

#define WATCH_ALL_QUEUES   (UINT32_MAX - 1) /* This queue id stands for all queues of a topic. */
#define WATCH_UNMATCHED_MS 1000u
#define WATCH_PASS_PER_MS  20u /* The passes over one queue wake at most so many watches in a millisecond. */
#define WATCH_TURN_MAX     32u /* So many watches of one queue are woken in a row, and can share one read. */

/* It lies in its owner's memory, and is all zeros at first. */
struct watch {
    struct ring link; /* It comes first. All but `on_due` is private. */
    struct watched_queue *queue;
    struct tag_waiter *tags;
    uint8_t lane;
    void (*on_due)(struct watch *w); /* It is for the owner of the table, and is not called here. */
};

/* A filter, with what is needed to apply it. All is lent for the call. */
struct watch_filter {
    const struct filter *filter;
    const struct state *state;
    const struct topic *topic;
};

/* `on_pass` is called from a timer when watches have become due without an arrival. */
struct watches *watches_new(struct loop *loop, void (*on_pass)(void *arg), void *arg);
/* No watch may be left. */
void watches_free(struct watches *all);

/* Watches a queue from its present end on. `only` is NULL for all messages, and then any name will do. */
void watches_add(struct watches *all, struct watch *w, struct str topic, uint32_t queue_id,
                 const struct watch_filter *only);
void watches_remove(struct watches *all, struct watch *w);
static inline bool watch_is_added(const struct watch *w)
{
    return w->queue != NULL;
}
/* Returns true if the watch goes by tags; otherwise watch_unmatched_to knows nothing. */
static inline bool watch_has_tags(const struct watch *w)
{
    return w->tags != NULL;
}
/* Returns an offset such that the filter drops all messages from `from` to just before it, or `from`. */
static inline uint64_t watch_unmatched_to(const struct watch *w, uint32_t queue_id, uint64_t from)
{
    return w->tags ? tag_waiter_unmatched_to(w->tags, queue_id, from) : from;
}
/* Returns the memory that a watch with this filter takes besides its struct. */
size_t watch_bytes(const struct filter *filter);

/* Messages were applied to a queue. If it has no new one, all its watches become due. */
void watches_on_messages(struct watches *all, struct state *state, const struct topic *t, uint32_t queue_id);
/* Makes all watches with this name and queue id due, whatever their filters. */
void watches_alert(struct watches *all, struct str topic, uint32_t queue_id);
/* These two do that for one watch, and for all. */
void watches_alert_one(struct watch *w);
void watches_alert_all(struct watches *all);
/* Returns false if no watch is due. */
bool watches_may_be_due(const struct watches *all);
/* Returns the due watch whose turn it is, or NULL. The caller must remove it. */
struct watch *watches_next(struct watches *all);

#endif
