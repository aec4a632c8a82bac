/* object_write.c - lays out an object; see object.h. */
#include <sys/param.h>

#include "common/base/crc.h"
#include "dledger/archive/object.h"

#define BLOCK_MAX_BYTES  (512u << 10) /* of its messages, unless it has only one */
#define SHARED_MAX_BYTES (64u << 10)  /* of a block with several queues */
#define OBJECT_MAX_BYTES (1u << 30)
#define ROW_BYTES_GUESS  24u

static const uint32_t page_rows[OBJECT_TABLES] = {
    [TABLE_RUNS] = 128, [TABLE_POSITIONS] = 1024, [TABLE_KEYS] = 2048};

struct writer {
    const struct object_draft *draft;
    const struct block_key *key;
    const char *name;
    struct bld out;
    struct rows runs;
    /* The block that is being filled: */
    struct rows rows;
    uint32_t first_message, first_run;
    uint64_t bytes;
};

uint64_t object_key_hash(uint32_t topic_uid, struct str key)
{
    return crc32c(topic_uid, key.p, key.len);
}

struct object_draft object_draft_new(void)
{
    return (struct object_draft){.queues = ROWS_OF(struct queue_range),
                                 .messages = ROWS_OF(struct message_row),
                                 .positions = ROWS_OF(struct position_row),
                                 .keys = ROWS_OF(struct key_row)};
}

void object_draft_release(struct object_draft *d)
{
    rows_release(&d->queues);
    rows_release(&d->messages);
    rows_release(&d->positions);
    rows_release(&d->keys);
}

/* Afterwards, the upper half of `at` is the index of the part, and the lower half the place in it. */
void object_draft_set_parts(struct object_draft *d, const struct str *parts, uint32_t count)
{
    uint64_t part = 0, begin = 0;
    for (uint32_t i = 0; i < d->messages.count; i++) {
        struct message_row *m = rows_at(&d->messages, i);
        if (m->at < begin) /* The next queue begins. */
            part = begin = 0;
        while (part < count && m->at >= begin + parts[part].len)
            begin += parts[part++].len;
        ENSURE(part < count && m->at + m->size <= begin + parts[part].len);
        m->at = part << 32 | (m->at - begin);
    }
    d->parts = parts;
}

const uint8_t *object_draft_message(const struct object_draft *d, const struct message_row *m)
{
    return d->parts ? (const uint8_t *)d->parts[m->at >> 32].p + (uint32_t)m->at : d->bytes + m->at;
}

static const struct message_row *message_at(const struct writer *w, uint32_t index)
{
    return rows_at(&w->draft->messages, index);
}

/* ---- messages ---- */

static void close_block(struct writer *w)
{
    if (w->rows.count == 0)
        return;
    uint32_t at = block_begin(&w->out, w->key);
    rows_encode(&w->rows, 0, w->rows.count, &w->out);
    for (uint32_t i = 0; i < w->rows.count; i++) {
        const struct message_row *m = message_at(w, w->first_message + i);
        bld_bytes(&w->out, object_draft_message(w->draft, m), m->size);
    }
    struct extent block = block_end(&w->out, at, w->key, w->name);
    for (; w->first_run < w->runs.count; w->first_run++) {
        struct run_row *run = rows_at(&w->runs, w->first_run);
        run->block = (struct extent){block.at, run->bytes > 0 ? block.len : 0};
    }
    w->first_message += w->rows.count;
    w->rows.count = 0;
    w->bytes = 0;
}

/* An empty run repeats the previous row's times and position, which makes their deltas 0. */
static struct run_row *begin_run(struct writer *w, const struct queue_range *range, uint64_t first)
{
    const struct run_row *above = rows_last(&w->runs);
    struct run_row run = above ? *above : (struct run_row){0};
    run.queue = range->queue;
    run.first = first;
    run.end = range->end;
    run.bytes = run.block.len = 0;
    return rows_add(&w->runs, &run);
}

static void add_message(struct writer *w, struct run_row *run, const struct message_row *m)
{
    run->oldest_ms = run->bytes > 0 ? MIN(run->oldest_ms, m->store_ms) : m->store_ms;
    run->newest_ms = run->bytes > 0 ? MAX(run->newest_ms, m->store_ms) : m->store_ms;
    run->last_position = m->position;
    run->bytes += m->size;
    ((struct message_row *)rows_add(&w->rows, m))->at = w->bytes;
    w->bytes += m->size;
}

static void add_queue(struct writer *w, const struct queue_range *range)
{
    uint32_t first = w->first_message + w->rows.count, end = first;
    uint64_t bytes = 0;
    for (; end < w->draft->messages.count && message_at(w, end)->queue == range->queue; end++)
        bytes += message_at(w, end)->size;
    const struct message_row *previous = rows_last(&w->rows);
    if (previous && (archive_topic_uid(previous->queue) != archive_topic_uid(range->queue) ||
                     w->bytes + bytes > SHARED_MAX_BYTES))
        close_block(w);
    struct run_row *run = begin_run(w, range, range->first);
    for (uint32_t i = first; i < end; i++) {
        const struct message_row *m = message_at(w, i);
        if (run->bytes > 0 && w->bytes + m->size > BLOCK_MAX_BYTES) {
            run->end = m->offset;
            close_block(w);
            run = begin_run(w, range, m->offset);
        }
        add_message(w, run, m);
    }
}

/* ---- tables ---- */

static struct extent write_page(struct writer *w, const struct rows *rows, uint32_t first, uint32_t count)
{
    uint32_t at = block_begin(&w->out, w->key);
    rows_encode(rows, first, count, &w->out);
    return block_end(&w->out, at, w->key, w->name);
}

/* Returns the table's root. */
static struct rows write_pages(struct writer *w, enum object_table table, const struct rows *rows)
{
    struct rows root = ROWS_OF(struct root_row);
    for (uint32_t first = 0, count; first < rows->count; first += count) {
        count = MIN(page_rows[table], rows->count - first);
        const uint64_t *last = rows_at(rows, first + count - 1);
        rows_add(&root, &(struct root_row){{last[0], last[1]}, write_page(w, rows, first, count)});
    }
    return root;
}

static struct buf *take_buffer(const struct object_draft *d, size_t bytes)
{
    struct buf *b = d->reused ? *d->reused : NULL;
    if (!b || b->cap < bytes) {
        buf_unref(b);
        return buf_new(bytes + bytes / 64);
    }
    ENSURE(atomic_load(&b->refs) == 1);
    b->len = 0;
    return b;
}

struct buf *object_write(const struct object_draft *d, const struct block_key *key, const char *name,
                         struct archive_object *o)
{
    struct writer w = {d, key, name, .runs = ROWS_OF(struct run_row), .rows = ROWS_OF(struct message_row)};
    size_t guess = (size_t)ROW_BYTES_GUESS * (d->queues.count + d->messages.count + d->keys.count);
    o->oldest_ms = UINT64_MAX;
    o->newest_ms = 0;
    for (uint32_t i = 0; i < d->messages.count; i++) {
        guess += message_at(&w, i)->size;
        o->oldest_ms = MIN(o->oldest_ms, message_at(&w, i)->store_ms);
        o->newest_ms = MAX(o->newest_ms, message_at(&w, i)->store_ms);
    }
    w.out = (struct bld){.b = take_buffer(d, guess), .max_bytes = OBJECT_MAX_BYTES};
    for (uint32_t i = 0; i < d->queues.count; i++)
        add_queue(&w, rows_at(&d->queues, i));
    close_block(&w);
    ENSURE(w.first_message == d->messages.count);

    struct rows roots[OBJECT_TABLES];
    roots[TABLE_POSITIONS] = write_pages(&w, TABLE_POSITIONS, &d->positions);
    roots[TABLE_KEYS] = write_pages(&w, TABLE_KEYS, &d->keys);
    o->directory_at = w.out.b->len;
    roots[TABLE_RUNS] = write_pages(&w, TABLE_RUNS, &w.runs);
    for (uint32_t table = 0; table < OBJECT_TABLES; table++) {
        o->root_at[table] = (uint32_t)write_page(&w, &roots[table], 0, roots[table].count).at;
        rows_release(&roots[table]);
    }
    o->size = w.out.b->len;
    rows_release(&w.runs);
    rows_release(&w.rows);
    if (d->reused)
        *d->reused = buf_ref(w.out.b);
    return bld_take(&w.out);
}
