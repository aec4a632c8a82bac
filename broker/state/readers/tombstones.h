/*
 * tombstones.h - deleted topics and light queues whose readers may still be running.
 *
 * A queue that is created again under its name begins at offset 0, while a reader still holds an offset of the deleted
 * one. For that reader the history has changed, and broker/messaging/consume/rewind.h checks it likewise. Tombstones
 * are left from LEVEL_READERS on, and HISTORY_CHANGE expires them. Loop thread.
 */
#ifndef BROKER_STATE_READERS_TOMBSTONES_H
#define BROKER_STATE_READERS_TOMBSTONES_H

#include "broker/state/state.h"

/* Apply enforces these, so another value needs a new level. */
#define TOMBSTONES_MAX        500000u /* Beyond it, the oldest one expires early. */
#define TOMBSTONES_EXPIRY_MAX 4096u   /* Limits how many one entry expires. */

/* A topic leaves one tombstone for each group that read it, and one without a group. A light queue leaves only that. */
struct tombstone_name {
    struct str topic; /* for a lite topic its parent; empty for a plain light queue */
    struct str light_queue, group;
};

struct tombstone {
    uint64_t end_offset; /* No deleted queue of this name was longer. */
    uint64_t deleted_ms; /* wall clock */
};

/* Returns the tombstone, or NULL. It is lent until the next state_apply. */
const struct tombstone *state_tombstone(const struct state *s, struct tombstone_name name);

struct light_queue;
/* A running RocketMQ cannot list its light queues, so a live migration misses those without messages and offsets. It
 * leaves one tombstone for all queues that it has not brought. Returns that for such a queue, or for NULL. */
const struct tombstone *state_migration_tombstone(const struct state *s, const struct light_queue *q);
/* A piece of a static queue that opens soon after a change of history may get the logical offsets of a lost piece.
 * Returns the tombstone that stands for the lost one, or NULL. */
const struct tombstone *state_piece_tombstone(const struct state *s, const struct topic *t,
                                              uint32_t queue_id);
/* Returns the tombstone that expires next, or NULL. */
const struct tombstone *state_oldest_tombstone(const struct state *s);

/* ---- for broker/state ---- */

struct tombstone_table {
    struct tombstone_row *rows; /* a hash table, the oldest first */
    uint64_t last_number;       /* of the newest row; meaningless without rows */
};

/* Removes the oldest ones, as long as they were deleted before this time. */
void tombstones_expire(struct state *s, uint64_t before_ms);

#endif
