/*
 * filter_history.h - the filters with which a group has read a topic, so that a message which was filtered out is not
 * called consumed.
 *
 * A group that has never had a filter has no history. Otherwise each filter is in the log before any offset that it has
 * moved (broker/messaging/groups/filter_recorder.h). There is no history below LEVEL_OWED. Loop thread; pointers are
 * lent until the next state_apply.
 */
#ifndef BROKER_STATE_READERS_FILTER_HISTORY_H
#define BROKER_STATE_READERS_FILTER_HISTORY_H

#include "broker/state/state.h"
#include "common/base/table.h"

/* Apply enforces these, so another value needs a new level. */
#define FILTER_HISTORY_MAX        8u          /* Limits the filters of one group on one topic. */
#define FILTER_HISTORY_TEXT_MAX   4096u       /* Limits an expression. */
#define FILTER_HISTORY_QUEUES_MAX 256u        /* In later queues, a filter counts from offset 0. */
#define FILTER_HISTORY_BYTES_MAX  (64u << 20) /* Limits all histories together. */

#define FILTER_IN_USE UINT64_MAX

struct used_filter {
    bool is_sql;
    struct str expression; /* The empty one passes every message. */
    dl_pos_t until;        /* It has seen no message from this position on. Or FILTER_IN_USE. */
    uint64_t *from;        /* For each queue, it has seen no message below this offset. */
    uint32_t queue_count;
    /* The loop time of its last use here, or 0. It is not replicated, and apply never reads it. */
    uint64_t seen_ms;
};

struct filter_history {
    struct used_filter filters[FILTER_HISTORY_MAX];
    uint32_t count;
    dl_pos_t lost_until; /* Filters that did not fit may have seen the messages before this position. */
    /* private */
    uint32_t topic_uid, bytes;
    struct str group;
    UT_hash_handle hh;
    uint8_t key[];
};

/* Returns the history, or NULL. */
struct filter_history *state_filter_history(const struct state *s, struct str group, const struct topic *t);
/* Returns the history's filter with this expression, or NULL. */
struct used_filter *filter_history_find(struct filter_history *h, bool is_sql, struct str expression);
/* Returns true if the filter may have judged the message at this offset and position. */
bool filter_may_have_judged(const struct used_filter *f, uint32_t queue_id, uint64_t offset,
                            dl_pos_t position);
/* Returns true once a history has not fitted. From then on, a group without one may have filters. */
bool state_filter_histories_overflowed(const struct state *s);

#endif
