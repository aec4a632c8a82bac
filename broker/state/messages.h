/*
 * messages.h - applies the entries that hold nothing but messages: one send, or the sends of one turn of the leader.
 *
 * A shared entry costs one record header, one checksum and one step of replication for all its sends. Each of them is
 * applied as if it were an entry of its own, and may be refused or found to be a repetition alone. Loop thread.
 */
#ifndef BROKER_STATE_MESSAGES_H
#define BROKER_STATE_MESSAGES_H

#include "broker/state/state.h"
#include "dledger/store/store.h"

struct entry;

/* For apply.c. */
void messages_apply(struct state *s, const struct entry *e);

/* Presents each send of an applied, well-formed shared entry as the entry and the result that it would have had alone.
 * They are lent, like those of the whole. */
struct shared_walk {
    struct dl_entry entry;
    struct state_result result;
    uint32_t left_bytes, index; /* private */
};

void shared_walk_begin(struct shared_walk *walk, const struct dl_entry *whole,
                       const struct state_result *result);
/* Steps to the first or the next send. Returns false after the last. */
bool shared_walk_next(struct shared_walk *walk);

#endif
