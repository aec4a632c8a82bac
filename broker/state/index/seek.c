/*
 * seek.c - the offset that a queue has at a given time. No message is read: the rows of the index carry the time.
 *
 * Store times may fall from one row to the next, when a new leader's clock is behind. So a search does not halve the
 * queue, but asks the directory for the first or the last block that has such a time at all.
 */
#include "broker/state/index/archived.h"
#include "broker/state/internal.h"

/* The first block that is looked at may have its late rows only among those that the log has forgotten. */
static int first_since(struct state *s, const struct queue *q, dl_pos_t begin, uint64_t store_ms,
                       uint64_t *offset)
{
    uint32_t block = directory_find_position(q->blocks, begin), count;
    for (; block <= directory_count(q->blocks); block++) {
        block = directory_first_since(q->blocks, block, store_ms);
        const uint8_t *rows;
        int rc = block_rows(s, q, block, &rows, &count);
        *offset = rc ? block_last(q, block) : block_first(q, block);
        if (rc)
            return rc;
        for (uint32_t i = 0; i < count; i++, ++*offset) {
            struct index_row row = block_row(rows, i);
            if (row.position >= begin && row.store_ms >= store_ms)
                return 0;
        }
    }
    return 0;
}

static int last_until(struct state *s, const struct queue *q, dl_pos_t begin, uint64_t store_ms,
                      uint64_t *offset)
{
    uint32_t kept = directory_find_position(q->blocks, begin), count;
    for (uint32_t end = directory_count(q->blocks) + 1; end > kept;
         end = directory_end_until(q->blocks, end - 1, store_ms)) {
        const uint8_t *rows;
        int rc = block_rows(s, q, end - 1, &rows, &count);
        *offset = rc ? block_last(q, end - 1) : block_first(q, end - 1);
        if (rc)
            return rc;
        while (count-- > 0) {
            struct index_row row = block_row(rows, count);
            if (row.position >= begin && row.store_ms <= store_ms) {
                *offset += count;
                return 0;
            }
        }
    }
    return ERR_NOT_FOUND;
}

int state_seek_time(struct state *s, struct str topic, uint32_t queue_id, enum seek_boundary boundary,
                    uint64_t store_ms, uint64_t *offset)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q)
        return ERR_NOT_FOUND;
    dl_pos_t begin = state_local_begin(s, &t->t);
    int rc = boundary == SEEK_UPPER ? last_until(s, q, begin, store_ms, offset) : ERR_NOT_FOUND;
    struct archive_query query = {boundary == SEEK_LOWER ? QUERY_FIRST_SINCE : QUERY_LAST_UNTIL, store_ms};
    if (rc == ERR_NOT_FOUND && t->archived)
        rc = archived_seek(s, t, queue_id, query, offset);
    if (rc == ERR_NOT_FOUND && t->archived && boundary == SEEK_UPPER) {
        *offset = archived_min(t, queue_id);
        return 0;
    }
    return rc != ERR_NOT_FOUND ? rc : first_since(s, q, begin, boundary == SEEK_LOWER ? store_ms : 0, offset);
}
