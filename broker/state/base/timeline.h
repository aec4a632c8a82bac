/*
 * timeline.h - what is due when, in order: by time, then by position.
 *
 * Blocks of up to TIMELINE_BLOCK items, each sorted, the blocks in order as well. To add or take one moves half a block
 * at most, and a million items take 24 to 48 MB. Private to broker/state; loop thread.
 */
#ifndef BROKER_STATE_TIMELINE_H
#define BROKER_STATE_TIMELINE_H

#include "broker/state/state.h"

#define TIMELINE_BLOCK 256u

struct timeline_block;

struct timeline {
    struct timeline_block **blocks;
    uint32_t block_count, block_cap;
    uint32_t count; /* of all items */
};

/* False: there is one of this time and position already. */
bool timeline_add(struct timeline *t, const struct due *item);
/* NULL: it is not there. Lent until the next change; its size may be changed in place. */
struct due *timeline_find(const struct timeline *t, uint64_t due_ms, uint64_t position);
/* Take it out; false: it is not there. */
bool timeline_take(struct timeline *t, uint64_t due_ms, uint64_t position, struct due *item);
/* The first `max` items that are not before this time and position, earliest first; returns how many there were. */
uint32_t timeline_from(const struct timeline *t, uint64_t due_ms, uint64_t position, struct due *items,
                       uint32_t max);
/* The same from the beginning. */
uint32_t timeline_first(const struct timeline *t, struct due *items, uint32_t max);
/* Go through all of them: *block and *at begin with 0; NULL at the end. */
const struct due *timeline_next(const struct timeline *t, uint32_t *block, uint32_t *at);
void timeline_release(struct timeline *t);

#endif
