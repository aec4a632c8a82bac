/*
 * block_cache.h - full index blocks in memory, by their slot. When there are too many, the one goes that was not used
 * for the longest time. New blocks are pinned until the disk has them. Private to broker/state; loop thread.
 */
#ifndef BROKER_STATE_BLOCK_CACHE_H
#define BROKER_STATE_BLOCK_CACHE_H

#include <stdbool.h>

#include "common/base/buf.h"

struct block_cache;

struct block_cache *block_cache_new(uint64_t blocks_max);
void block_cache_free(struct block_cache *c);
/* Takes a reference of its own. Nothing happens when the slot is here already. */
void block_cache_add(struct block_cache *c, uint32_t slot, struct buf *data, bool pinned);
void block_cache_unpin(struct block_cache *c, uint32_t slot);
/* The block, lent until the next add or unpin; NULL when it is not here. */
const uint8_t *block_cache_get(struct block_cache *c, uint32_t slot);

#endif
