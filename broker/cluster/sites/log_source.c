/* log_source.c - see log_source.h. The loop only collects references; copying and compressing happen on the worker. */
#include "broker/cluster/sites/log_source.h"

#include <sys/param.h>

#include "common/base/mem.h"
#include "common/protocol/compress.h"
#include "dledger/store/record.h"

#define BATCHES_MAX (DL_PEERS_MAX * STREAM_REQUESTS_MAX) /* unanswered requests */
#define PACKING_MAX 4u                                   /* batches that wait in memory to be compressed */

struct log_batch {
    struct job job;
    struct log_source *source;
    STAILQ_ENTRY(log_batch) link;
    uint64_t ticket, arrived_ms;
    struct dl_fetch fetch;
    struct log_cursor *cursor;
    struct dl_offer offer;
    struct dl_slice *slices;
    uint32_t count, cap, bytes, max_bytes;
    struct buf *answer;
};

static void serve_waiting(struct log_source *s);

static void finish(struct log_batch *b, int rc)
{
    const struct stream *stream = b->source->stream;
    for (uint32_t i = 0; i < b->count; i++)
        buf_unref(b->slices[i].buf);
    if (stream->stopped)
        buf_unref(b->answer);
    else
        stream->f->transport->fetch_reply(stream->f->transport->impl, b->ticket, rc, b->answer);
    b->source->batches--;
    free(b->slices);
    free(b);
}

static void pack_run(struct job *job)
{
    struct log_batch *b = (struct log_batch *)job;
    uint8_t *records = mem_resize(NULL, b->bytes, 1), *end = records;
    for (const struct dl_slice *s = b->slices; s < b->slices + b->count; s++)
        end = copy_to(end, (struct str){(const char *)s->buf->data + s->offset, s->len});
    uint32_t head_bytes = b->fetch.what == DL_FETCH_LOG ? STREAM_HEAD_BYTES : STREAM_NEXT_HEAD_BYTES;
    b->answer = lz4_pack((struct str){(const char *)records, b->bytes}, head_bytes);
    free(records);
    put_le64(b->answer->data, b->offer.term);
    put_le64(b->answer->data + 8, b->offer.promoted);
    put_le64(b->answer->data + 16, b->offer.commit);
}

static void pack_done(struct job *job)
{
    struct log_batch *b = (struct log_batch *)job;
    struct log_source *s = b->source;
    s->packing--;
    if (b->fetch.what == DL_FETCH_LOG_NEXT)
        put_le64(b->answer->data + STREAM_HEAD_BYTES, loop_now_ms(s->stream->f->loop) - b->arrived_ms);
    finish(b, 0);
    serve_waiting(s);
}

/* Adds the entry and moves the cursor over it, or closes the batch if the entry does not fit. */
static void add(struct log_batch *b, const struct dl_entry *e)
{
    if (b->bytes > 0 && b->bytes + e->len > b->max_bytes) {
        b->max_bytes = b->bytes;
        return;
    }
    b->bytes += e->len;
    b->cursor->sent_bytes += e->len;
    b->cursor->after = (struct dl_log_end){e->term, e->index};
    struct dl_slice *last = b->count > 0 ? &b->slices[b->count - 1] : NULL;
    if (last && last->buf == e->buf && last->offset + last->len == e->offset) {
        last->len += e->len;
    } else {
        b->slices = mem_grow(b->slices, b->count, &b->cap, sizeof *b->slices);
        b->slices[b->count++] = (struct dl_slice){buf_ref(e->buf), e->offset, e->len};
    }
}

static bool has_more(const struct log_batch *b)
{
    return b->cursor->after.index < b->offer.commit && b->bytes < b->max_bytes;
}

static void add_from_memory(struct log_batch *b)
{
    struct dl_entry e;
    while (has_more(b) && dl_store_entry(b->source->stream->f->store, b->cursor->after.index + 1, &e) == 0) {
        add(b, &e);
        buf_unref(e.buf);
    }
}

static void add_loaded(struct log_batch *b, struct buf *records)
{
    struct record_head head;
    for (uint32_t at = 0; has_more(b) && at < records->len; at += head.len) {
        ENSURE(record_head_read(records->data + at, &head));
        struct dl_entry e = {
            .index = head.index, .term = head.term, .len = head.len, .offset = at, .buf = records};
        add(b, &e);
    }
}

/* Has the batch compressed and sent, or refuses with `rc` if it is empty. */
static void submit(struct log_batch *b, int rc)
{
    if (b->bytes == 0 || b->source->stream->stopped) {
        finish(b, rc);
        return;
    }
    b->source->packing++;
    stream_submit(b->source->stream, &b->job);
}

static void collect(struct log_batch *b);

static void on_loaded(void *arg, int err, struct buf *records, dl_index_t first, dl_index_t last)
{
    (void)first, (void)last;
    struct log_batch *b = arg;
    struct log_source *s = b->source;
    s->is_loading = false;
    if (err != 0 || s->stream->stopped) {
        submit(b, err);
    } else {
        add_loaded(b, records);
        collect(b);
    }
    buf_unref(records);
    serve_waiting(s);
}

/* A read of the store may end early, so a batch takes more of them until it is half full. */
static void collect(struct log_batch *b)
{
    struct log_source *s = b->source;
    add_from_memory(b);
    int rc = ERR_AGAIN;
    if (has_more(b) && b->bytes <= b->max_bytes / 2)
        rc = dl_store_load(s->stream->f->store, b->cursor->after.index + 1, b->max_bytes - b->bytes,
                           on_loaded, b);
    s->is_loading = rc == 0;
    if (!s->is_loading)
        submit(b, rc);
}

/* Returns the peer's cursor, or else the one that has been unused for longest. */
static struct log_cursor *find_cursor(struct log_source *s, dl_peer_t peer)
{
    struct log_cursor *oldest = s->cursors;
    for (struct log_cursor *c = s->cursors; c < s->cursors + DL_PEERS_MAX; c++) {
        if (c->peer == peer)
            return c;
        if (c->used_ms < oldest->used_ms)
            oldest = c;
    }
    return oldest;
}

/* Settles where the batch begins and how large it may be, or returns the refusal. */
static int plan(struct log_batch *b)
{
    const struct front *f = b->source->stream->f;
    const struct dl_fetch *fetch = &b->fetch;
    struct log_cursor *c = b->cursor = find_cursor(b->source, fetch->from);
    b->max_bytes = MIN(MAX(fetch->bytes, 1), STREAM_BATCH_MAX_BYTES);
    if (fetch->what == DL_FETCH_LOG)
        *c = (struct log_cursor){.peer = fetch->from, .after = {fetch->offset, fetch->entry}};
    else if (c->peer != fetch->from)
        return ERR_CLOSED;
    else if (c->sent_bytes >= fetch->offset)
        return ERR_AGAIN;
    else
        b->max_bytes = (uint32_t)MIN(b->max_bytes, fetch->offset - c->sent_bytes);
    c->used_ms = loop_now_ms(f->loop);
    return dl_node_offer(f->node, c->after, &b->offer);
}

static void serve_waiting(struct log_source *s)
{
    while (!STAILQ_EMPTY(&s->waiting) && !s->is_loading && s->packing < PACKING_MAX) {
        struct log_batch *b = STAILQ_FIRST(&s->waiting);
        STAILQ_REMOVE_HEAD(&s->waiting, link);
        int rc = s->stream->stopped ? ERR_CLOSED : plan(b);
        if (rc != 0)
            finish(b, rc);
        else
            collect(b);
    }
}

void log_source_init(struct log_source *s, struct stream *stream)
{
    *s = (struct log_source){.stream = stream};
    STAILQ_INIT(&s->waiting);
}

void log_source_answer(struct log_source *s, uint64_t ticket, const struct dl_fetch *fetch)
{
    struct log_batch *b = mem_new(1, sizeof *b);
    *b = (struct log_batch){.job = {.run = pack_run, .done = pack_done},
                            .source = s,
                            .ticket = ticket,
                            .arrived_ms = loop_now_ms(s->stream->f->loop),
                            .fetch = *fetch};
    if (++s->batches > BATCHES_MAX) {
        finish(b, ERR_BUSY);
        return;
    }
    STAILQ_INSERT_TAIL(&s->waiting, b, link);
    serve_waiting(s);
}
