/*
 * rows.c - the index rows of a light queue: one array in memory, 16 bytes for each message.
 *
 * The checkpoint has each full run of CHUNK_ROWS rows in a record that is written once, and the rest in the queue's own
 * record. Rows leave in whole chunks, which count from q->first.
 *
 * A queue that was imported empty has a first row of size 0. It is no message, and keeps the queue's end until
 * retention passes its position.
 */
#include <sys/param.h>

#include "broker/state/light/private.h"

/* A row has 56 bits of position, 26 bits of size and 46 bits of time. The size is split over its two words. */
#define SIZE_HIGH_BITS 8u
#define SIZE_LOW_BITS  18u
#define SIZE_LOW_MASK  ((1u << SIZE_LOW_BITS) - 1)

#define CHUNK_BYTES      (CHUNK_ROWS * sizeof(struct light_row))
#define QUEUE_RECORD_MAX (17 + UINT8_MAX + CHUNK_BYTES)

static struct light_row pack(struct index_row row)
{
    return (struct light_row){row.position << SIZE_HIGH_BITS | row.size >> SIZE_LOW_BITS,
                              row.store_ms << SIZE_LOW_BITS | (row.size & SIZE_LOW_MASK)};
}

static const struct light_row *rows_of(const struct light_queue *q)
{
    return q->count == 1 ? &q->only : q->rows;
}

struct index_row light_row_at(const struct light_queue *q, uint64_t offset)
{
    ENSURE(offset >= q->first && offset - q->first < q->count);
    struct light_row row = rows_of(q)[offset - q->first];
    return (struct index_row){
        .position = row.high >> SIZE_HIGH_BITS,
        .size = (uint32_t)((row.high & UINT8_MAX) << SIZE_LOW_BITS | (row.low & SIZE_LOW_MASK)),
        .store_ms = row.low >> SIZE_LOW_BITS};
}

/* Returns the first offset that is neither before this position nor before this time. */
static uint64_t search(const struct light_queue *q, uint64_t position, uint64_t store_ms)
{
    uint64_t low = q->first, high = light_end(q);
    while (low < high) {
        uint64_t middle = low + (high - low) / 2;
        struct index_row row = light_row_at(q, middle);
        if (row.size == 0 || row.position < position || row.store_ms < store_ms)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

uint64_t rows_offset_at(const struct light_queue *q, uint64_t position)
{
    return search(q, position, 0);
}

/* Returns the position from which the queue's rows count. */
static dl_pos_t kept_from(const struct state *s, const struct light_queue *q)
{
    return q->held > 0 ? MIN(s->kept_from, light_row_at(q, light_held_from(q)).position) : s->kept_from;
}

uint64_t light_offset_at_time(const struct state *s, const struct light_queue *q, uint64_t store_ms)
{
    return q ? search(q, kept_from(s, q), store_ms) : 0;
}

uint64_t light_offset_at(const struct state *s, const struct light_queue *q, dl_pos_t position)
{
    return q ? search(q, MAX(position, kept_from(s, q)), 0) : 0;
}

uint64_t light_min(const struct state *s, const struct light_queue *q)
{
    return light_offset_at_time(s, q, 0);
}

/* ---- changes ---- */

struct light_queue *rows_new_queue(struct light_name name, uint64_t id)
{
    ENSURE(name.name.len > 0 && name.name.len <= UINT8_MAX);
    struct light_queue *q =
        mem_new(1, MAX(sizeof *q, offsetof(struct light_queue, name) + name.name.len + 1));
    q->id = id;
    q->topic_uid = name.topic_uid;
    q->name_len = (uint8_t)name.name.len;
    memcpy(q->name, name.name.p, name.name.len);
    return q;
}

/* Gives the queue these rows, which are allocated and handed over. */
static void adopt(struct light_queue *q, struct light_row *rows, uint32_t count)
{
    q->count = count;
    if (count == 1) {
        q->only = rows[0];
        free(rows);
    } else {
        q->rows = mem_resize(rows, count, sizeof *rows);
        q->capacity = count;
    }
}

static void save(struct state *s, const struct light_queue *q)
{
    uint32_t tail = q->count % CHUNK_ROWS;
    uint8_t fields[QUEUE_RECORD_MAX];
    struct wr w = wr_of(fields, sizeof fields);
    wr_le32(&w, q->topic_uid);
    wr_le64(&w, q->first);
    wr_le32(&w, q->count);
    wr_u8(&w, q->name_len);
    wr_bytes(&w, q->name, q->name_len);
    wr_bytes(&w, rows_of(q) + (q->count - tail), tail * sizeof(struct light_row));
    struct key key = light_key(q->id, RECORD_QUEUE, 0);
    delta_put(&s->delta, &key, fields, (size_t)(w.p - fields));
}

static void push(struct light_queue *q, struct light_row row)
{
    if (q->count == 0) {
        q->only = row;
        q->count = 1;
        return;
    }
    if (q->count == 1) {
        struct light_row only = q->only;
        q->rows = mem_new(2, sizeof *q->rows);
        q->rows[0] = only;
        q->capacity = 2;
    } else if (q->count == q->capacity) {
        q->capacity += q->capacity / 8 + 1;
        q->rows = mem_resize(q->rows, q->capacity, sizeof *q->rows);
    }
    q->rows[q->count++] = row;
}

void rows_append(struct state *s, struct light_queue *q, struct index_row row)
{
    uint64_t last_ms = q->count > 0 ? light_row_at(q, light_end(q) - 1).store_ms : 0;
    row.store_ms = MAX(row.store_ms, last_ms);
    push(q, pack(row));
    s->light.counts.rows++;
    if (q->count % CHUNK_ROWS == 0) {
        struct key key = light_key(q->id, RECORD_CHUNK, light_end(q) - CHUNK_ROWS);
        delta_put(&s->delta, &key, rows_of(q) + (q->count - CHUNK_ROWS), CHUNK_BYTES);
    }
    save(s, q);
}

void light_hold(struct state *s, struct light_queue *q, uint64_t offset)
{
    offset = MAX(offset, light_min(s, q));
    struct key key = light_key(q->id, RECORD_HOLD, 0);
    uint8_t fields[8];
    put_le64(fields, offset);
    if (offset < light_end(q))
        delta_put(&s->delta, &key, fields, sizeof fields);
    else if (q->held > 0)
        delta_delete(&s->delta, &key);
    q->held = offset < light_end(q) ? (uint32_t)(offset - q->first) + 1 : 0;
}

void rows_trim(struct state *s, struct light_queue *q, uint32_t count)
{
    if (count >= q->held) /* The queue has expired or is deleted. */
        light_hold(s, q, LIGHT_NOT_HELD);
    else
        q->held -= count;
    for (uint32_t i = 0; i + CHUNK_ROWS <= count; i += CHUNK_ROWS) {
        struct key key = light_key(q->id, RECORD_CHUNK, q->first + i);
        delta_delete(&s->delta, &key);
    }
    s->light.counts.rows -= count;
    q->first += count;
    if (count < q->count) {
        memmove(q->rows, q->rows + count, (q->count - count) * sizeof *q->rows);
        adopt(q, q->rows, q->count - count);
        save(s, q);
        return;
    }
    if (q->count > 1)
        free(q->rows);
    q->count = 0;
    struct key key = light_key(q->id, RECORD_QUEUE, 0);
    delta_delete(&s->delta, &key);
}

/* ---- the checkpoint ---- */

static void load_rows(struct light_store *l, struct rd *value)
{
    while (rd_left(value) >= sizeof(struct light_row)) {
        l->loading.rows =
            mem_grow(l->loading.rows, l->loading.count, &l->loading.capacity, sizeof(struct light_row));
        struct light_row *row = &l->loading.rows[l->loading.count++];
        row->high = rd_le64(value);
        row->low = rd_le64(value);
    }
}

/* Returns true if the chunks that have been loaded, if any, are this queue's and end at this offset. */
static bool continues_chunks(struct light_store *l, uint64_t queue_id, uint64_t offset)
{
    if (l->loading.count == 0) {
        l->loading.id = queue_id;
        l->loading.first = offset;
    }
    return l->loading.id == queue_id && l->loading.first + l->loading.count == offset;
}

int rows_load_chunk(struct state *s, uint64_t queue_id, uint64_t first, struct rd *value)
{
    if (rd_left(value) != CHUNK_BYTES || !continues_chunks(&s->light, queue_id, first))
        return ERR_DAMAGED;
    load_rows(&s->light, value);
    return 0;
}

struct light_queue *rows_load_queue(struct state *s, uint64_t queue_id, struct rd *value)
{
    struct light_store *l = &s->light;
    uint32_t topic_uid = rd_le32(value);
    uint64_t first = rd_le64(value);
    uint32_t count = rd_le32(value), tail = count % CHUNK_ROWS;
    struct str name = rd_str(value, rd_u8(value));
    if (value->bad || name.len == 0 || count == 0 || rd_left(value) != tail * sizeof(struct light_row) ||
        l->loading.count != count - tail || !continues_chunks(l, queue_id, first + count - tail))
        return NULL;
    load_rows(l, value);
    struct light_queue *q = rows_new_queue((struct light_name){topic_uid, name}, queue_id);
    q->first = first;
    adopt(q, l->loading.rows, count);
    l->counts.rows += count;
    l->loading.rows = NULL;
    l->loading.count = l->loading.capacity = 0;
    return q;
}

int rows_load_hold(struct light_queue *q, struct rd *value)
{
    uint64_t offset = rd_le64(value);
    if (value->bad || rd_left(value) > 0 || offset < q->first || offset >= light_end(q))
        return ERR_DAMAGED;
    q->held = (uint32_t)(offset - q->first) + 1;
    return 0;
}

uint64_t rows_digest(const struct light_queue *q)
{
    uint64_t h = digest_bytes(digest_u64(DIGEST_SEED, q->id), q->name, q->name_len);
    h = digest_u64(digest_u64(h, q->topic_uid), q->first);
    h = q->held > 0 ? digest_u64(h, q->held) : h;
    return digest_bytes(h, rows_of(q), q->count * sizeof(struct light_row));
}
