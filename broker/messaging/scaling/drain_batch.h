/*
 * drain_batch.h - one DRAIN_COPY in the making: which messages come next, and what their copies look like. It reads the
 * state and nothing else; the caller loads rows, reads the log and proposes (drainer.c). Loop thread.
 *
 * Messages are taken from all queues together in the order of the log. So the disk is read forwards, and a key that
 * lies in several queues keeps its order, too. The queue of a copy follows from `key` of the drain:
 *
 *   ""       by the hash of the sharding key; without one, of the first of KEYS
 *   a name   by the hash of that property
 *   "none"   all queues in turn: no order is kept
 *
 * Messages without their key stay with the others of their queue, since nobody knows which of them belong together.
 */
#ifndef BROKER_FRONT_DRAIN_BATCH_H
#define BROKER_FRONT_DRAIN_BATCH_H

#include "broker/state/tables/drains.h"
#include "dledger/node.h"

/* A send that comes behind a batch waits for it, in the loop and at the disk. */
#define DRAIN_BATCH_ROWS  1024u
#define DRAIN_BATCH_BYTES (512u << 10) /* a batch ends with the message that goes beyond this */

struct drain_batch {
    uint32_t queues;
    uint64_t from[DRAIN_QUEUES_MAX], to[DRAIN_QUEUES_MAX];
    dl_pos_t heads[DRAIN_QUEUES_MAX]; /* the positions of the rows at `to`; 0 if unknown */
    uint32_t looked;                  /* at so many rows; the log may have forgotten their messages */
    uint32_t count;
    struct drain_row {
        dl_pos_t position;
        uint32_t at, size; /* in the bytes that are read */
    } rows[DRAIN_BATCH_ROWS];
    /* What to read: neighbours in the log together, with the gaps between them. */
    uint32_t range_count, bytes;
    struct dl_range ranges[DRAIN_BATCH_ROWS];
    struct bld archived; /* These bytes come before the ranges. */
    struct buf *read;
};

/* `b` is zeroed or ended. `from`: DRAIN_QUEUES_MAX offsets. */
void drain_batch_begin(struct drain_batch *b, const struct drain *d, const uint64_t *from);
void drain_batch_end(struct drain_batch *b);
/* Choose up to `most` messages. 0: `ranges` are to be read. ERR_NOT_FOUND: there is nothing new. ERR_AGAIN: load the
 * row b->to[*queue_id] of the source, and call again. */
int drain_batch_choose(struct drain_batch *b, struct state *s, const struct drain *d, uint32_t most,
                       uint32_t *queue_id) MUSTCHECK;
/* When the ranges are read: the entry, for propose(). NULL: the message at *damaged is. */
struct buf *drain_batch_pack(struct drain_batch *b, const struct state *s, const struct drain *d,
                             const struct sockaddr_in *store_host, uint64_t now_ms, dl_pos_t *damaged);

#endif
