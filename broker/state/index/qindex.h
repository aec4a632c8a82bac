/*
 * qindex.h - one queue of a topic: how many messages it has, the rows of its tail, where its full blocks are.
 * Private to broker/state; loop thread.
 *
 * Rows first..max-1 are known: 170 in each block of the directory, the rest in the tail. `first` is 0 until blocks
 * are forgotten because the log no longer holds their messages, or when the queue was taken over from a broker where
 * older messages had expired. Where the queue begins for those who read it follows from the log, see queue_min.
 *
 * Positions ascend from row to row. Store times are those of the messages, so they fall when a new leader's clock is
 * behind (seek.c). Below LEVEL_SEARCH such a row got the time of the row before.
 */
#ifndef BROKER_STATE_QINDEX_H
#define BROKER_STATE_QINDEX_H

#include "broker/state/checkpoint/checkpoint.h"
#include "broker/state/index/directory.h"
#include "broker/state/state.h"
#include "common/protocol/index_block.h"

#define ROW_BYTES           24u
#define BLOCK_TRAILER_AT    (ROWS_PER_BLOCK * ROW_BYTES) /* queue uid u64, block number u32, CRC32C u32 */
#define QUEUE_RECORD_FIXED  32u
#define BLOCK_RECORD_FIELDS 28u /* below LEVEL_SEARCH without the last 8 */

_Static_assert(sizeof(struct index_row) == ROW_BYTES, "rows in memory have the layout of rows on disk");
_Static_assert(BLOCK_TRAILER_AT + 16 == CHECKPOINT_BLOCK_BYTES, "a block is full");

struct queue {
    uint64_t first;    /* offset of the first row that is known */
    uint64_t max;      /* offset of the next message */
    uint64_t digest;   /* over all rows there ever were; not 0 when there was one */
    uint64_t store_ms; /* of the last row */
    struct index_row *tail;
    struct directory *blocks;
    bool dirty;         /* named in state.dirty_queues */
    uint8_t saved_rows; /* of the tail, which the checkpoint has; 0: the next flush writes the whole record */
    bool in_journal;    /* some of them are not in the record, but in the journal (journal.c), */
    uint32_t journal_page; /* from the page on whose number has these low bits */
};

struct topic_rec;

static inline uint64_t queue_uid(uint32_t topic_uid, uint32_t queue_id)
{
    return (uint64_t)topic_uid << 16 | queue_id;
}

/* Which rows are where: block i of the directory has those from here on, and the tail counts as the last block. */
static inline uint64_t block_first(const struct queue *q, uint32_t i)
{
    return q->first + (uint64_t)i * ROWS_PER_BLOCK;
}

/* Returns the offset at which state_load_rows loads a full block. Its first offset might name a row of the archive. */
static inline uint64_t block_last(const struct queue *q, uint32_t i)
{
    return block_first(q, i + 1) - 1;
}

/* The number by which a block is known on disk: unlike its place in the directory it never changes. */
static inline uint32_t block_number(uint64_t first_offset)
{
    return (uint32_t)(first_offset / ROWS_PER_BLOCK);
}

static inline uint32_t tail_rows(const struct queue *q)
{
    return (uint32_t)(q->max - block_first(q, directory_count(q->blocks)));
}

/* Where the next row will be, for a prefetch; NULL before the first. */
static inline const struct index_row *tail_end(const struct queue *q)
{
    return q->tail ? q->tail + tail_rows(q) : NULL;
}

/* Row i of a block's bytes, which need not be aligned. */
static inline struct index_row block_row(const uint8_t *rows, uint32_t i)
{
    struct index_row row;
    memcpy(&row, rows + (size_t)i * ROW_BYTES, sizeof row);
    return row;
}

/* All rows of one block, or of the tail for block = blocks there are; lent. ERR_AGAIN: it is not in memory. */
int block_rows(struct state *s, const struct queue *q, uint32_t block, const uint8_t **rows,
               uint32_t *count) MUSTCHECK;

/* The first offset whose message the log still holds. Blocks count as a whole: when the log begins in the middle of
 * one, its first offset. */
uint64_t queue_min(const struct queue *q, dl_pos_t log_begin);
/* The `min` of state_queue_bounds. It depends on what is in memory, so apply must not use it. */
uint64_t queue_oldest(const struct state *s, const struct topic_rec *t, uint32_t queue_id);
/* As state_offset_at, among the messages that are read from the log. */
struct offset_range local_offset_at(const struct state *s, const struct topic_rec *t, uint32_t queue_id,
                                    dl_pos_t position);

/* Returns true if the queue has never had a message. */
bool queue_is_unused(const struct queue *q);
/* Lets an unused queue begin at a later offset. It does nothing to a queue that ends at `offset`. */
void queue_start_at(struct state *s, struct topic_rec *t, uint32_t queue_id, uint64_t offset);
/* Give the row the next offset of its queue. */
void queue_append(struct state *s, struct topic_rec *t, uint32_t queue_id, struct index_row row);
/* For journal.c: only the part of that which is in memory. The tail must not be full. */
void tail_add(struct queue *q, struct index_row row);
/* For journal.c: put the record of the queue with this queue_uid, as it is now, into the next flush. */
void queue_put(struct state *s, uint64_t uid, struct queue *q);
/* Forget the queue's oldest blocks, *blocks at most, when the log has none of their messages any more; *blocks is what
 * is left of that number. */
void queue_forget(struct state *s, const struct topic_rec *t, uint32_t queue_id, struct queue *q,
                  uint32_t *blocks);
/* For remains_free: free at most *left queues of the topic, from its end. */
void queues_free(struct topic_rec *t, uint32_t *left);
uint64_t queue_digest(const struct queue *q);

/* After loading: were there blocks without the queue's record? */
static inline bool queue_incomplete(const struct queue *q)
{
    return q->max > 0 && q->digest == 0;
}

/* Does this block belong to (queue, number), unharmed? */
bool block_valid(const uint8_t *data, uint64_t uid, uint32_t number);
/* The queue, or NULL. */
struct queue *queue_find(const struct state *s, struct str topic, uint32_t queue_id, struct topic_rec **t);

#endif
