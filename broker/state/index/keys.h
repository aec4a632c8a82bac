/*
 * keys.h - the key index: which messages of a topic have this key, or this UNIQ_KEY?
 *
 * It is a hash table of KEY_BUCKETS buckets, and each bucket is a queue (qindex.h) that belongs to no topic. Apply
 * appends a row for each key of a message, with 32 more bits of the key's hash in the place of the tag's. So the key
 * index is written, copied, checked, mended and forgotten as the index of any queue is
 * (docs/internals/design/storage.md).
 *
 * A search reads one bucket backwards. Hashes collide: the caller compares each message with the key.
 * Messages that were applied below LEVEL_SEARCH have no rows. Loop thread.
 */
#ifndef BROKER_STATE_KEYS_H
#define BROKER_STATE_KEYS_H

#include "broker/state/state.h"

#define KEY_BUCKETS 256u
/* In a group that has migrated, this queue follows the buckets (broker/state/migration/positions.c). */
#define SOURCE_POSITIONS_QUEUE KEY_BUCKETS
/* A message gets at most one row for so many of its bytes, so that no sender can make the index much larger than the
 * log. Only a small message with dozens of keys shorter than 7 bytes is cut: its first ones count. */
#define KEY_BYTES_PER_ROW 8u

struct key_search {
    /* Set by the caller. */
    uint64_t begin_ms, end_ms; /* store times, both included */
    /* Only messages before this position. It falls as the search goes on, and a new search that begins with it goes on
     * from there, on any replica. */
    dl_pos_t before;

    uint32_t blocks_read; /* from the files, so far */
    /* Private. */
    uint32_t bucket;
    int32_t hash;
    uint64_t end; /* the bucket's rows from this offset on are done with */
};

void state_key_begin(struct state *s, const struct topic *t, struct str key, struct key_search *k);
/* The row of the next older message that may have the key. ERR_NOT_FOUND: there is no more. ERR_AGAIN: call
 * state_key_load first. */
int state_key_next(struct state *s, struct key_search *k, struct index_row *row) MUSTCHECK;
/* Right after ERR_AGAIN: the state thread reads on, a bounded number of blocks. *k must stay until `done` is called.
 * ERR_BUSY, ERR_CLOSED: it is not called. */
int state_key_load(struct state *s, struct key_search *k, void (*done)(void *arg, int err),
                   void *arg) MUSTCHECK;

#endif
