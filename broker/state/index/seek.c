/*
 * seek.c - the offset that a queue has at a given time. No message is read: the rows of the index carry the time.
 *
 * Store times may fall from one row to the next, when a new leader's clock is behind. So a search does not halve the
 * queue, but asks the directory for the first or the last block that has such a time at all.
 */
#include "broker/state/internal.h"

/* The first block that is looked at may have its late rows only among those that the log has forgotten. */
static int first_since(struct state *s, const struct queue *q, uint64_t store_ms, uint64_t *offset)
{
    uint32_t block = directory_find_position(q->blocks, s->log_begin), count;
    for (; block <= directory_count(q->blocks); block++) {
        block = directory_first_since(q->blocks, block, store_ms);
        *offset = block_first(q, block);
        const uint8_t *rows;
        int rc = block_rows(s, q, block, &rows, &count);
        if (rc)
            return rc;
        for (uint32_t i = 0; i < count; i++, ++*offset) {
            struct index_row row = block_row(rows, i);
            if (row.position >= s->log_begin && row.store_ms >= store_ms)
                return 0;
        }
    }
    return 0;
}

static int last_until(struct state *s, const struct queue *q, uint64_t store_ms, uint64_t *offset)
{
    uint32_t kept = directory_find_position(q->blocks, s->log_begin), count;
    for (uint32_t end = directory_count(q->blocks) + 1; end > kept;
         end = directory_end_until(q->blocks, end - 1, store_ms)) {
        *offset = block_first(q, end - 1);
        const uint8_t *rows;
        int rc = block_rows(s, q, end - 1, &rows, &count);
        if (rc)
            return rc;
        while (count-- > 0) {
            struct index_row row = block_row(rows, count);
            if (row.position >= s->log_begin && row.store_ms <= store_ms) {
                *offset += count;
                return 0;
            }
        }
    }
    return first_since(s, q, 0, offset);
}

int state_seek_time(struct state *s, struct str topic, uint32_t queue_id, enum seek_boundary boundary,
                    uint64_t store_ms, uint64_t *offset)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q)
        return ERR_NOT_FOUND;
    return boundary == SEEK_LOWER ? first_since(s, q, store_ms, offset) : last_until(s, q, store_ms, offset);
}
