/*
 * cache.h - the newest records in memory: a ring of entries with consecutive indexes, the last of which is
 * the log's last.
 *
 * Loop thread only. Each entry owns one reference on its buffer.
 */
#ifndef DLEDGER_STORE_CACHE_H
#define DLEDGER_STORE_CACHE_H

#include "dledger/store/store.h"

struct cache {
    struct dl_entry *ring; /* entry of index i at ring[i & (cap - 1)] */
    uint32_t cap, count;
    dl_index_t first;
    dl_index_t last_found; /* where cache_find looks first; any value is safe */
    uint64_t bytes;        /* charged: records and a bit for each */
    uint64_t reader_bytes; /* So much is kept for readers that are behind. */
};

void cache_release(struct cache *c);
/* Take e, whose index follows the last one (any index when empty). The reference on e->buf is handed over. */
void cache_push(struct cache *c, const struct dl_entry *e);
/* Lent until the next change; NULL when it is not here. */
const struct dl_entry *cache_get(const struct cache *c, dl_index_t index);
/* The caller walks the entries and is at `index`: have the processor fetch one that comes soon. By the time an entry is
 * committed it has left the processor's caches, and waiting for it would take longer than applying it. */
void cache_prefetch(const struct cache *c, dl_index_t index);
/* The entry that holds the byte at `pos`; NULL when none does. */
const struct dl_entry *cache_find(struct cache *c, dl_pos_t pos);
/* Drop entries from `from` on. */
void cache_cut(struct cache *c, dl_index_t from);
/* Drop entries from the front while more than max_bytes are charged and the entry is at most `until`. */
void cache_evict(struct cache *c, uint64_t max_bytes, dl_index_t until);
/* A reader is `lag_bytes` behind the log's end. Raises reader_bytes to twice that, up to `max_bytes`, unless the reader
 * is further behind than that. */
void cache_note_reader(struct cache *c, uint64_t lag_bytes, uint64_t max_bytes);
/* Lowers reader_bytes by a step that is quick to free, and shrinks a ring that is mostly empty. Call it each second. */
void cache_decay(struct cache *c);

#endif
