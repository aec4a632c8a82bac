/*
 * lease_table.h - all lease queues, for the code that applies steps. Private to broker/state/leases; loop thread.
 *
 * A lease queue exists only while the group has a committed offset in that queue, which is never above its lowest
 * lease or its cursor. Changes go through the functions below, which note what the next flush must write.
 */
#ifndef BROKER_STATE_LEASES_LEASE_TABLE_H
#define BROKER_STATE_LEASES_LEASE_TABLE_H

#include "broker/state/internal.h"
#include "broker/state/leases/lease_set.h"

#define LEASE_TIME_MAX_MS \
    (UINT64_C(1) << 62) /* Bounds lease times and pop times, so that sums cannot overflow. */

struct lease_queue_rec {
    struct lease_set set; /* It begins with the public view. */
    struct topic_rec *topic;
    struct str group; /* Points into `key`. */
    uint32_t queue_id;
    uint64_t last_pop_ms; /* The greatest pop time so far. */
    bool is_fifo; /* The newest lease had a FIFO key. A change of the queue count must keep the order then. */

    uint64_t saved_cursor; /* Leases from this offset on are new since the last flush. */
    uint64_t
        *dirty_pages; /* Pages in which a saved lease has changed; at most one item for each such lease. */
    uint32_t dirty_page_count, dirty_page_cap;
    bool dirty;   /* It is in the table's list of the same name. */
    bool touched; /* The current batch of steps has changed it. */
    struct lease_queue_rec *dirty_prev, *dirty_next, *touched_next;

    struct lease_queue_rec *topic_prev, *topic_next;
    UT_hash_handle hh;
    uint8_t key[]; /* Topic uid, queue id and group, as in the checkpoint. */
};

/* Returns the lease queue, or NULL. */
struct lease_queue_rec *lease_table_find(const struct state *s, const struct topic_rec *t, struct str group,
                                         uint32_t queue_id);
/* Makes a lease queue, and commits `cursor` as the group's offset. Returns NULL if a limit is reached. */
struct lease_queue_rec *lease_table_open(struct state *s, struct topic_rec *t, struct str group,
                                         uint32_t queue_id, uint64_t cursor);
/* Notes that the queue has changed. Callers of the next four functions must call it as well. */
void lease_table_changed(struct state *s, struct lease_queue_rec *q);
/* Adds a lease at the cursor, and moves the cursor past it. */
struct lease_rec *lease_table_add(struct state *s, struct lease_queue_rec *q, struct lease lease);
/* Notes that a field of the lease changes. */
void lease_table_modify(struct lease_queue_rec *q, struct lease_rec *rec);
/* Ends the lease, and frees it. */
void lease_table_end(struct state *s, struct lease_queue_rec *q, struct lease_rec *rec);
/* Ends all leases below this offset. */
void lease_table_end_below(struct state *s, struct lease_queue_rec *q, uint64_t offset);

/* For the table's row in lease_steps.c; tables.h states their contracts. */
int lease_table_load(struct state *s, struct rd *key, struct rd *value) MUSTCHECK;
uint64_t lease_table_digest(const struct state *s);
void lease_table_flush(struct state *s);
void lease_table_release(struct state *s);
void lease_table_drop_topic(struct state *s, struct topic_rec *t);
void lease_table_move_offset(struct state *s, const struct offset_move *move);

#define LEASE_QUEUES_LETTER 'p'

#endif
