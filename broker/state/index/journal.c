/*
 * journal.c - brings changed queues into the checkpoint without writing their old rows again and again.
 *
 * The record of a queue holds its whole tail, 2 KiB on average. With 8,000 queues that get a few messages a second
 * each, every flush would rewrite 16 MiB for them. So when a queue has only grown within its tail, its record stays
 * as it is, and the new rows go into a page of the journal, together with those of other queues:
 *
 *   'j' number u64  ->  runs, each: topic uid u32, queue u16, offset of its first row u64, count u8, rows
 *
 * Loading takes the queue's record and then the runs that continue it. Runs that a newer record has overtaken, and
 * those of deleted topics, are passed over. The oldest page goes when there are too many; queues that still depend on
 * it get a new record in the same transaction.
 *
 * Which rows are in the journal depends on when a replica flushed: it is no part of the digest.
 */
#include "broker/state/internal.h"

#define RUN_HEAD_BYTES 15u
#define PAGE_BYTES     (RUN_HEAD_BYTES + (ROWS_PER_BLOCK - 1) * ROW_BYTES) /* fits one page of LMDB */
#define PAGES_KEPT_MAX 65536u     /* 256 MiB. A start reads up to twice as much. */
#define REWRITE_BYTES  (2u << 20) /* Any flush may write so much to get rid of pages. */

/* What is remembered of a page: the queues whose first run it had. */
struct journal_page {
    struct journal_page *next;
    uint64_t number;
    uint64_t *queues; /* queue_uid */
    uint32_t count, cap;
};

/* The bytes of the newest page, while a flush fills it. */
struct filling {
    uint32_t len;
    uint8_t bytes[PAGE_BYTES];
};

/* NULL: its topic has been deleted. */
static struct queue *queue_of(struct state *s, uint64_t uid)
{
    struct topic_rec *t = owner_find_uid(s, (uint32_t)(uid >> 16));
    return t && (uint16_t)uid < t->t.queue_count ? &t->queues[(uint16_t)uid] : NULL;
}

static void page_begin(struct journal *j)
{
    struct journal_page *page = mem_new(1, sizeof *page);
    page->number = j->next_number++;
    *(j->oldest ? &j->newest->next : &j->oldest) = page;
    j->newest = page;
    j->page_count++;
}

static void page_forget_oldest(struct journal *j)
{
    struct journal_page *page = j->oldest;
    j->oldest = page->next;
    j->page_count--;
    free(page->queues);
    free(page);
}

/* The newest page has the queue's newest rows. */
static void page_note(struct journal *j, uint64_t uid, struct queue *q)
{
    struct journal_page *page = j->newest;
    q->saved_rows = (uint8_t)tail_rows(q);
    if (q->in_journal)
        return;
    q->in_journal = true;
    q->journal_page = (uint32_t)page->number;
    page->queues = mem_grow(page->queues, page->count, &page->cap, sizeof *page->queues);
    page->queues[page->count++] = uid;
}

/* ---- writing ---- */

static void put_page(struct state *s, struct filling *f)
{
    struct key key = key_of_position(journal_table.letter, s->journal.newest->number);
    delta_put(&s->delta, &key, f->bytes, f->len);
    f->len = 0;
}

static void put_run(struct state *s, struct filling *f, uint64_t uid, struct queue *q)
{
    uint32_t count = tail_rows(q) - q->saved_rows, rows_bytes = count * ROW_BYTES;
    if (f->len + RUN_HEAD_BYTES + rows_bytes > PAGE_BYTES)
        put_page(s, f);
    if (f->len == 0)
        page_begin(&s->journal);
    struct wr w = wr_of(f->bytes + f->len, PAGE_BYTES - f->len);
    wr_le32(&w, (uint32_t)(uid >> 16));
    wr_le16(&w, (uint16_t)uid);
    wr_le64(&w, q->max - count);
    wr_u8(&w, (uint8_t)count);
    wr_bytes(&w, q->tail + q->saved_rows, rows_bytes);
    f->len += RUN_HEAD_BYTES + rows_bytes;
    page_note(&s->journal, uid, q);
}

/* Returns how many records it has rewritten. */
static uint32_t retire_oldest_page(struct state *s)
{
    uint32_t records = 0;
    const struct journal_page *page = s->journal.oldest;
    for (uint32_t i = 0; i < page->count; i++) {
        struct queue *q = queue_of(s, page->queues[i]);
        if (q && q->in_journal && q->journal_page == (uint32_t)page->number) {
            queue_put(s, page->queues[i], q);
            records++;
        }
    }
    struct key key = key_of_position(journal_table.letter, page->number);
    delta_delete(&s->delta, &key);
    page_forget_oldest(&s->journal);
    return records;
}

/* The journal may be about as large as the tails that it stands for: half a page for each queue.
 *
 * Under an even load, all queues depend on the same few pages. Their records are rewritten at the pace of the new
 * pages, all of them while the journal grows by a half. If it became full, every flush would rewrite them all. */
static void retire_pages(struct state *s, uint64_t new_pages)
{
    uint32_t queues = s->queue_count + (s->keys ? s->keys->t.queue_count : 0);
    uint32_t kept = queues / 2 < PAGES_KEPT_MAX ? queues / 2 : PAGES_KEPT_MAX;
    size_t before = s->delta.queues_len;
    uint64_t records = 0;
    while (s->journal.page_count > kept &&
           (s->delta.queues_len - before < REWRITE_BYTES || records * kept < 2 * new_pages * queues))
        records += retire_oldest_page(s);
    s->journal.full = s->journal.page_count >= 2 * kept;
}

static void flush(struct state *s)
{
    struct filling f = {0};
    uint64_t first_page = s->journal.next_number;
    for (uint32_t i = 0; i < s->dirty_count; i++) {
        struct queue *q = queue_of(s, s->dirty_queues[i]);
        if (!q)
            continue;
        q->dirty = false;
        if (q->saved_rows > 0)
            put_run(s, &f, s->dirty_queues[i], q);
        else
            queue_put(s, s->dirty_queues[i], q);
    }
    if (f.len > 0)
        put_page(s, &f);
    retire_pages(s, s->journal.next_number - first_page);
    free(s->dirty_queues);
    s->dirty_queues = NULL;
    s->dirty_count = s->dirty_cap = 0;
    s->dirty_bytes = 0;
}

/* ---- loading ---- */

static int load_run(struct state *s, struct rd *value)
{
    uint32_t topic_uid = rd_le32(value);
    uint64_t uid = queue_uid(topic_uid, rd_le16(value));
    uint64_t from = rd_le64(value);
    uint32_t count = rd_u8(value);
    const uint8_t *rows = rd_take(value, (size_t)count * ROW_BYTES);
    if (value->bad)
        return ERR_DAMAGED;
    struct queue *q = queue_of(s, uid);
    if (!q || from + count <= q->max)
        return 0;
    if (from != q->max || tail_rows(q) == 0 || tail_rows(q) + count >= ROWS_PER_BLOCK)
        return ERR_DAMAGED;
    for (uint32_t i = 0; i < count; i++)
        tail_add(q, block_row(rows, i));
    page_note(&s->journal, uid, q);
    return 0;
}

static int load(struct state *s, struct rd *key, struct rd *value)
{
    uint64_t number = rd_be64(key);
    if (key->bad || rd_left(key) > 0 || (s->journal.oldest && number != s->journal.next_number))
        return ERR_DAMAGED;
    s->journal.next_number = number;
    page_begin(&s->journal);
    int rc = 0;
    while (rc == 0 && rd_left(value) > 0)
        rc = load_run(s, value);
    return rc;
}

static void release(struct state *s)
{
    while (s->journal.oldest)
        page_forget_oldest(&s->journal);
}

const struct table journal_table = {
    .letter = 'j',
    .name = "journal of rows",
    .load = load,
    .flush = flush,
    .release = release,
};
