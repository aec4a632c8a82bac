/*
 * position_cache.h - the log positions of archived rows that were looked up lately. They outlast the rows' blocks in
 * the cache, and a row that was compacted keeps its former position. The least recently used goes first. Loop thread.
 */
#ifndef BROKER_ARCHIVE_POSITION_CACHE_H
#define BROKER_ARCHIVE_POSITION_CACHE_H

#include "broker/storage/archive/base/context.h"

#define CACHED_POSITIONS_MAX 16384u /* A reader that merges a topic's queues needs one for each queue. */

/* A zeroed one is empty. */
struct position_cache {
    struct known_position *known;
};

/* `queue` comes from archive_queue(). Returns false if the position is not known. */
bool position_cache_find(struct position_cache *p, uint64_t queue, uint64_t offset, dl_pos_t *position);
/* The position must not be known yet. */
void position_cache_add(struct position_cache *p, uint64_t queue, uint64_t offset, dl_pos_t position);
void position_cache_release(struct position_cache *p);

#endif
