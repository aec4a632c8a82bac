/*
 * delta.h - what apply has changed since the last flush, as the checkpoint will get it: records by key, of which the
 * last write counts; full index blocks; and the records of queues, which are made when the flush begins.
 *
 * Private to broker/state. The loop thread fills it and lets go of it, the state thread writes it.
 */
#ifndef BROKER_STATE_DELTA_H
#define BROKER_STATE_DELTA_H

#include "broker/state/base/record.h"
#include "broker/state/checkpoint/checkpoint.h"

#define DELTA_TABLES 64u

struct delta_entry;
struct delta_chunk;
struct delta_block {
    uint32_t slot;
    struct buf *data; /* one reference */
};

struct delta {
    struct delta_entry *entries[DELTA_TABLES]; /* hash tables, by the last bits of the key's checksum */
    struct delta_chunk *chunks;                /* where the entries are */
    struct delta_block *blocks;
    uint32_t block_count, block_cap;
    uint64_t bytes;  /* of keys, values and blocks */
    uint8_t *queues; /* key, u32 length, value, ... */
    size_t queues_len, queues_cap;
    uint32_t queue_count;
    uint32_t first_slot; /* not 0: no record names an index block before this one any more */
};

/* Write a record: the fields are copied, and get their checksum. */
void delta_put(struct delta *d, const struct key *key, const void *fields, size_t len);
void delta_delete(struct delta *d, const struct key *key);
/* Takes over one reference. */
void delta_block(struct delta *d, uint32_t slot, struct buf *data);
/* Write the record of a queue: the caller fills in `len` bytes of fields before its next call. A flush may have
 * 200,000 of them, so each key must come once only, and the state thread makes the checksums. */
uint8_t *delta_queue(struct delta *d, const struct key *key, uint32_t len);
bool delta_empty(const struct delta *d);
/* Write everything, as the state at this place in the log. 0, or the checkpoint's error: the delta is as before. */
int delta_write(struct delta *d, struct checkpoint *c, struct dl_place place) MUSTCHECK;
/* Takes no longer for many records than for a few. */
void delta_release(struct delta *d);

#endif
