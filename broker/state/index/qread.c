/*
 * qread.c - what the front asks of a queue: bounds, rows, the row for a position.
 *
 * Rows of the tail and of cached blocks come at once; others after state_load_rows. Those that the log no longer
 * has come from the archive in the same way (archived.h).
 */
#include <sys/param.h>

#include "broker/state/index/archived.h"
#include "broker/state/internal.h"

struct queue *queue_find(const struct state *s, struct str topic, uint32_t queue_id, struct topic_rec **t)
{
    *t = topics_find(s, topic);
    return *t && queue_id < (*t)->t.queue_count ? &(*t)->queues[queue_id] : NULL;
}

/* The first of `count` rows whose message is at the position or behind it; `count` when there is none. */
static uint32_t row_at_position(const uint8_t *rows, uint32_t count, uint64_t position)
{
    uint32_t low = 0, high = count;
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (block_row(rows, middle).position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint64_t queue_min(const struct queue *q, dl_pos_t log_begin)
{
    uint32_t block = directory_find_position(q->blocks, log_begin);
    if (block < directory_count(q->blocks))
        return block_first(q, block);
    return block_first(q, block) + row_at_position((const uint8_t *)q->tail, tail_rows(q), log_begin);
}

/* The answer for the log's beginning is remembered, so it stays exact after its block has left the cache. */
struct offset_range local_offset_at(const struct state *s, const struct topic_rec *t, uint32_t queue_id,
                                    dl_pos_t position)
{
    const struct queue *q = &t->queues[queue_id];
    struct directory *d = q->blocks;
    dl_pos_t begin = state_local_begin(s, &t->t);
    position = MAX(position, begin);
    uint32_t block = directory_find_position(d, position);
    uint64_t first = queue_min(q, position);
    if (position == 0 || block == directory_count(d))
        return (struct offset_range){first, first};
    if (position <= d->oldest_position)
        return (struct offset_range){d->oldest_offset, d->oldest_offset};
    const uint8_t *rows = block_cache_get(s->cache, directory_at(d, block)->slot);
    if (!rows)
        return (struct offset_range){MAX(first, d->oldest_offset), first + ROWS_PER_BLOCK - 1};
    uint32_t row = row_at_position(rows, ROWS_PER_BLOCK, position);
    if (position == begin) {
        d->oldest_offset = first + row;
        d->oldest_position = block_row(rows, row).position;
    }
    return (struct offset_range){first + row, first + row};
}

uint64_t queue_oldest(const struct state *s, const struct topic_rec *t, uint32_t queue_id)
{
    return t->archived ? archived_min(t, queue_id) : local_offset_at(s, t, queue_id, 0).low;
}

/* Sets *load to the offset at which state_load_rows makes the answer exact. */
static struct offset_range offset_at(const struct state *s, const struct topic_rec *t, uint32_t queue_id,
                                     dl_pos_t position, uint64_t *load)
{
    int rc = ERR_NOT_FOUND;
    if (t->archived && position <= t->archived->begin) {
        *load = archived_min(t, queue_id);
        rc = 0;
    } else if (t->archived && position < state_local_begin(s, &t->t)) {
        rc = archived_seek(s, t, queue_id, (struct archive_query){QUERY_POSITION, position}, load);
    }
    if (rc == 0)
        return (struct offset_range){*load, *load};
    /* A trim raises the minimum before the log is deleted, so the log may have rows below it for any time. */
    uint64_t min = t->archived ? archived_min(t, queue_id) : 0;
    struct offset_range local = local_offset_at(s, t, queue_id, position);
    if (rc != ERR_AGAIN)
        *load = MAX(local.low, min);
    return (struct offset_range){rc == ERR_AGAIN ? min : *load, MAX(local.high, min)};
}

struct offset_range state_offset_at(const struct state *s, const struct topic *t, uint32_t queue_id,
                                    dl_pos_t position)
{
    return offset_at(s, (const struct topic_rec *)t, queue_id, position, &(uint64_t){0});
}

uint64_t state_offset_to_load(const struct state *s, const struct topic *t, uint32_t queue_id,
                              dl_pos_t position)
{
    uint64_t load;
    (void)offset_at(s, (const struct topic_rec *)t, queue_id, position, &load);
    return load;
}

bool state_is_archived(const struct state *s, struct str topic, uint32_t queue_id, uint64_t offset)
{
    struct topic_rec *t;
    if (!queue_find(s, topic, queue_id, &t) || !t->archived)
        return false;
    return archived_is_query(offset) ||
           (offset >= archived_min(t, queue_id) && offset < local_offset_at(s, t, queue_id, 0).low);
}

int state_queue_bounds(const struct state *s, struct str topic, uint32_t queue_id, uint64_t *min,
                       uint64_t *max)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q)
        return ERR_NOT_FOUND;
    *min = queue_oldest(s, t, queue_id);
    *max = q->max;
    return 0;
}

static void add_sizes(const uint8_t *rows, uint32_t row_count, uint64_t *bytes, uint64_t *count)
{
    for (uint32_t i = 0; i < row_count; i++) {
        uint32_t size = block_row(rows, i).size;
        *bytes += size;
        *count += size > 0;
    }
}

/* A tail alone may be a single message, whose size says nothing of the others. */
uint64_t state_mean_bytes(const struct state *s, const struct topic *t)
{
    const struct topic_rec *rec = (const struct topic_rec *)t;
    uint64_t bytes = 0, count = 0;
    for (uint32_t id = 0; id < t->queue_count && count < ROWS_PER_BLOCK; id++) {
        const struct queue *q = &rec->queues[id];
        uint32_t blocks = directory_count(q->blocks);
        const uint8_t *block =
            blocks > 0 ? block_cache_get(s->cache, directory_at(q->blocks, blocks - 1)->slot) : NULL;
        add_sizes((const uint8_t *)q->tail, tail_rows(q), &bytes, &count);
        add_sizes(block, block ? ROWS_PER_BLOCK : 0, &bytes, &count);
    }
    return count > 0 ? bytes / count : 0;
}

int block_rows(struct state *s, const struct queue *q, uint32_t block, const uint8_t **rows, uint32_t *count)
{
    if (block == directory_count(q->blocks)) {
        *rows = (const uint8_t *)q->tail;
        *count = tail_rows(q);
        return 0;
    }
    *rows = block_cache_get(s->cache, directory_at(q->blocks, block)->slot);
    *count = ROWS_PER_BLOCK;
    return *rows ? 0 : ERR_AGAIN;
}

int state_rows(struct state *s, struct str topic, uint32_t queue_id, uint64_t from, uint32_t max,
               struct index_row *rows, uint32_t *n)
{
    *n = 0;
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q || from >= q->max || max == 0 ||
        from < (t->archived ? archived_min(t, queue_id) : queue_min(q, s->log_begin)))
        return ERR_NOT_FOUND;
    struct offset_range local = t->archived ? local_offset_at(s, t, queue_id, 0) : (struct offset_range){0};
    if (from < local.high)
        return from < local.low ? archived_rows(s, t, queue_id, from, max, rows, n) : ERR_AGAIN;
    const uint8_t *bytes;
    uint32_t count;
    int rc = block_rows(s, q, (uint32_t)((from - q->first) / ROWS_PER_BLOCK), &bytes, &count);
    if (rc)
        return rc;
    uint32_t begin = (uint32_t)((from - q->first) % ROWS_PER_BLOCK);
    *n = count - begin < max ? count - begin : max;
    memcpy(rows, bytes + (size_t)begin * ROW_BYTES, (size_t)*n * ROW_BYTES);
    for (uint32_t i = 0; i < *n && rows[i].position < s->log_begin; i++)
        rows[i].size = 0;
    return 0;
}

int state_row_position(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset,
                       dl_pos_t *position)
{
    struct topic_rec *t;
    if (queue_find(s, topic, queue_id, &t) && state_is_archived(s, topic, queue_id, offset))
        return archived_position(s, t, queue_id, offset, position);
    struct index_row row;
    uint32_t count;
    int rc = state_rows(s, topic, queue_id, offset, 1, &row, &count);
    if (rc == 0)
        *position = row.position;
    return rc;
}

uint64_t state_store_time(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset)
{
    struct index_row row = {0};
    uint32_t n;
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (state_is_archived(s, topic, queue_id, offset))
        return archived_store_time(s, t, queue_id, offset);
    if (state_rows(s, topic, queue_id, offset, 1, &row, &n) != ERR_AGAIN)
        return row.store_ms;
    return directory_at(q->blocks, (uint32_t)((offset - q->first) / ROWS_PER_BLOCK))->newest_ms;
}

uint64_t state_stored_by(struct state *s, struct str topic, uint32_t queue_id, uint64_t offset)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    return state_is_archived(s, topic, queue_id, offset) ? MIN(q->store_ms, archived_until_ms(s, t))
                                                         : state_store_time(s, topic, queue_id, offset);
}

int state_find_position(struct state *s, struct str topic, uint32_t queue_id, uint64_t position,
                        uint64_t *offset)
{
    struct topic_rec *t;
    const struct queue *q = queue_find(s, topic, queue_id, &t);
    if (!q || position < state_local_begin(s, &t->t))
        return ERR_NOT_FOUND;
    uint32_t block = directory_find_position(q->blocks, position);
    const uint8_t *rows;
    uint32_t count;
    int rc = block_rows(s, q, block, &rows, &count);
    *offset = rc ? block_last(q, block) : block_first(q, block);
    if (rc)
        return rc;
    uint32_t i = row_at_position(rows, count, position);
    if (i == count || block_row(rows, i).position != position)
        return ERR_NOT_FOUND;
    *offset += i;
    return 0;
}
