/*
 * qindex.c - appends rows to queues and turns full tails into blocks. Runs once per message.
 *
 * Memory of a queue's first tail grows 4, 16, 64, 170 rows: 200,000 queues with a few messages each cost some 150 bytes
 * each. Then it stays. Tails that grow again and again between the messages would make malloc slow for all.
 */
#include "broker/state/index/qindex.h"

#include "broker/state/internal.h"
#include "common/base/crc.h"

/* Rows for which the tail has room when its queue has had so many messages. */
static uint32_t tail_room(uint64_t messages)
{
    return messages <= 4 ? 4 : messages <= 16 ? 16 : messages <= 64 ? 64 : ROWS_PER_BLOCK;
}

static void block_seal(uint8_t *data, uint64_t uid, uint32_t number)
{
    put_le64(data + BLOCK_TRAILER_AT, uid);
    put_le32(data + BLOCK_TRAILER_AT + 8, number);
    put_le32(data + BLOCK_TRAILER_AT + 12, crc32c(0, data, BLOCK_TRAILER_AT + 12));
}

bool block_valid(const uint8_t *data, uint64_t uid, uint32_t number)
{
    return get_le64(data + BLOCK_TRAILER_AT) == uid && get_le32(data + BLOCK_TRAILER_AT + 8) == number &&
           get_le32(data + BLOCK_TRAILER_AT + 12) == crc32c(0, data, BLOCK_TRAILER_AT + 12);
}

static void add_dirty(struct state *s, const struct topic_rec *t, uint32_t queue_id, struct queue *q)
{
    q->dirty = true;
    if (s->journal.full || s->level < LEVEL_SEARCH)
        q->saved_rows = 0;
    s->dirty_bytes += QUEUE_RECORD_FIXED + (tail_rows(q) - q->saved_rows) * ROW_BYTES;
    if (s->dirty_count == s->dirty_cap) {
        s->dirty_cap = s->dirty_cap ? s->dirty_cap * 2 : 64;
        s->dirty_queues = mem_resize(s->dirty_queues, s->dirty_cap, sizeof *s->dirty_queues);
    }
    s->dirty_queues[s->dirty_count++] = queue_uid(t->t.uid, queue_id);
}

static inline void mark_dirty(struct state *s, const struct topic_rec *t, uint32_t queue_id, struct queue *q)
{
    s->dirty_bytes += ROW_BYTES;
    if (!q->dirty)
        add_dirty(s, t, queue_id, q);
}

void queue_forget(struct state *s, const struct topic_rec *t, uint32_t queue_id, struct queue *q,
                  uint32_t *blocks)
{
    for (; *blocks > 0 && directory_count(q->blocks) > 0; --*blocks) {
        if (directory_at(q->blocks, 0)->position >= s->log_begin)
            return;
        struct key key = key_of_block(blocks_table.letter, t->t.uid, queue_id, block_number(q->first));
        delta_delete(&s->delta, &key);
        directory_forget_first(q->blocks);
        q->first += ROWS_PER_BLOCK;
        q->saved_rows = 0; /* its record says where it begins */
        mark_dirty(s, t, queue_id, q);
    }
    if (directory_count(q->blocks) == 0) {
        free(q->blocks);
        q->blocks = NULL;
    }
}

static struct block_ref ref_of(const struct index_row *rows, uint32_t slot)
{
    uint64_t oldest_ms = UINT64_MAX, newest_ms = 0;
    for (uint32_t i = 0; i < ROWS_PER_BLOCK; i++) {
        oldest_ms = rows[i].store_ms < oldest_ms ? rows[i].store_ms : oldest_ms;
        newest_ms = rows[i].store_ms > newest_ms ? rows[i].store_ms : newest_ms;
    }
    return (struct block_ref){rows[ROWS_PER_BLOCK - 1].position, oldest_ms, newest_ms, slot};
}

static void tail_to_block(struct state *s, const struct topic_rec *t, uint32_t queue_id, struct queue *q)
{
    uint32_t number = block_number(q->max - ROWS_PER_BLOCK);
    struct buf *data = buf_new(CHECKPOINT_BLOCK_BYTES);
    data->len = CHECKPOINT_BLOCK_BYTES;
    memcpy(data->data, q->tail, BLOCK_TRAILER_AT);
    block_seal(data->data, queue_uid(t->t.uid, queue_id), number);

    struct block_ref ref = ref_of(q->tail, s->next_slot++);
    q->blocks = directory_add(q->blocks, ref);
    q->saved_rows = 0;

    uint8_t fields[BLOCK_RECORD_FIELDS];
    put_le32(fields, ref.slot);
    put_le64(fields + 4, ref.position);
    put_le64(fields + 12, ref.newest_ms);
    put_le64(fields + 20, ref.oldest_ms);
    struct key key = key_of_block(blocks_table.letter, t->t.uid, queue_id, number);
    delta_put(&s->delta, &key, fields, s->level < LEVEL_SEARCH ? sizeof fields - 8 : sizeof fields);
    block_cache_add(s->cache, ref.slot, data, true);
    delta_block(&s->delta, ref.slot, data);
}

/* It is not inlined, so that queue_append can be. */
__attribute__((noinline)) static void close_tail(struct state *s, const struct topic_rec *t,
                                                 uint32_t queue_id, struct queue *q)
{
    tail_to_block(s, t, queue_id, q);
    /* At most two, because this is on the way of a message; that is enough, since they are made one at a time. */
    uint32_t blocks = 2;
    queue_forget(s, t, queue_id, q, &blocks);
}

/* Returns how many rows the tail has now. */
static inline uint32_t add_row(struct queue *q, struct index_row row)
{
    uint32_t at = tail_rows(q);
    if (!q->tail || (q->max < ROWS_PER_BLOCK && tail_room(q->max + 1) > tail_room(q->max)))
        q->tail = mem_resize(q->tail, tail_room(q->max + 1), sizeof *q->tail);
    q->tail[at] = row;
    q->store_ms = row.store_ms;
    q->max++;
    uint64_t digest = digest_u64(q->digest, row.position);
    digest = digest_u64(digest, (uint64_t)row.size << 32 | (uint32_t)row.tag_hash);
    q->digest = digest_u64(digest, row.store_ms);
    return at + 1;
}

void tail_add(struct queue *q, struct index_row row)
{
    (void)add_row(q, row);
}

void queue_append(struct state *s, struct topic_rec *t, uint32_t queue_id, struct index_row row)
{
    struct queue *q = &t->queues[queue_id];
    if (s->level < LEVEL_SEARCH && row.store_ms < q->store_ms)
        row.store_ms = q->store_ms;
    if (add_row(q, row) == ROWS_PER_BLOCK)
        close_tail(s, t, queue_id, q);
    mark_dirty(s, t, queue_id, q);
}

bool queue_is_unused(const struct queue *q)
{
    return q->first == q->max && q->digest == q->max;
}

void queue_start_at(struct state *s, struct topic_rec *t, uint32_t queue_id, uint64_t offset)
{
    struct queue *q = &t->queues[queue_id];
    if (offset == q->max)
        return;
    q->first = q->max = offset;
    q->digest = offset; /* With 0, a start would take the queue's record for missing. */
    mark_dirty(s, t, queue_id, q);
}

void queue_put(struct state *s, uint64_t uid, struct queue *q)
{
    q->saved_rows = (uint8_t)tail_rows(q);
    q->in_journal = false;
    uint32_t tail_bytes = tail_rows(q) * ROW_BYTES;
    struct key key = key_of_queue(queues_table.letter, (uint32_t)(uid >> 16), (uint16_t)uid);
    uint8_t *fields = delta_queue(&s->delta, &key, QUEUE_RECORD_FIXED + tail_bytes);
    put_le64(fields, q->first);
    put_le64(fields + 8, q->max);
    put_le64(fields + 16, q->digest);
    put_le64(fields + 24, q->store_ms);
    if (tail_bytes > 0)
        memcpy(fields + QUEUE_RECORD_FIXED, q->tail, tail_bytes);
}

void queues_free(struct topic_rec *t, uint32_t *left)
{
    for (; *left > 0 && t->t.queue_count > 0; --*left) {
        struct queue *q = &t->queues[--t->t.queue_count];
        free(q->tail);
        free(q->blocks);
    }
}

uint64_t queue_digest(const struct queue *q)
{
    return digest_u64(digest_u64(q->digest, q->max), q->store_ms);
}

static struct queue *queue_of_key(struct state *s, struct rd *key)
{
    struct topic_rec *t = owner_find_uid(s, rd_be32(key));
    uint32_t queue_id = rd_be16(key);
    return !key->bad && t && queue_id < t->t.queue_count ? &t->queues[queue_id] : NULL;
}

/* Records from below LEVEL_SEARCH lack a block's oldest time. Times never fell then, so this is a bound for it. */
static uint64_t last_block_ms(const struct queue *q)
{
    return q && q->blocks ? directory_at(q->blocks, directory_count(q->blocks) - 1)->newest_ms : 0;
}

/* The queue's blocks come in order, then its own record, which says how many there must be. */
static int load_block(struct state *s, struct rd *key, struct rd *value)
{
    struct queue *q = queue_of_key(s, key);
    uint32_t number = rd_be32(key);
    struct block_ref ref;
    ref.slot = rd_le32(value);
    ref.position = rd_le64(value);
    ref.newest_ms = rd_le64(value);
    ref.oldest_ms = rd_left(value) > 0 ? rd_le64(value) : last_block_ms(q);
    if (!q || key->bad || value->bad || rd_left(key) > 0 || rd_left(value) > 0)
        return ERR_DAMAGED;
    if (!q->blocks) /* the first; whether the queue begins there is in its own record, which comes later */
        q->first = q->max = (uint64_t)number * ROWS_PER_BLOCK;
    if (number != block_number(q->max)) /* keys come in order, so one is missing */
        return ERR_DAMAGED;
    q->blocks = directory_add(q->blocks, ref);
    q->max += ROWS_PER_BLOCK;
    if (s->next_slot <= ref.slot)
        s->next_slot = ref.slot + 1;
    return 0;
}

static int load_queue(struct state *s, struct rd *key, struct rd *value)
{
    struct queue *q = queue_of_key(s, key);
    if (!q || rd_left(key) > 0)
        return ERR_DAMAGED;
    uint32_t number = block_number(q->first);
    q->first = rd_le64(value);
    q->max = rd_le64(value);
    q->digest = rd_le64(value);
    q->store_ms = rd_le64(value);
    uint64_t blocks = (q->max - q->first) / ROWS_PER_BLOCK;
    if (value->bad || q->max == 0 || q->first > q->max || blocks != directory_count(q->blocks) ||
        (blocks > 0 && number != block_number(q->first)))
        return ERR_DAMAGED;
    uint32_t count = tail_rows(q);
    const uint8_t *rows = rd_take(value, (size_t)count * ROW_BYTES);
    if (!rows || rd_left(value) > 0)
        return ERR_DAMAGED;
    if (count > 0) {
        q->tail = mem_resize(q->tail, tail_room(q->max), sizeof *q->tail);
        memcpy(q->tail, rows, (size_t)count * ROW_BYTES);
    }
    q->saved_rows = (uint8_t)count;
    return 0;
}

const struct table blocks_table = {
    .letter = 'b',
    .name = "index blocks",
    .numbers = "424",
    .load = load_block,
};

const struct table queues_table = {
    .letter = 'q',
    .name = "queues",
    .numbers = "42",
    .load = load_queue,
};
