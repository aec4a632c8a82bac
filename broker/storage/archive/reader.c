/* reader.c - see reader.h. An operation repeats its lookup after each fetch, until nothing is missing. */
#include "broker/storage/archive/reader.h"

#include "broker/storage/archive/position_cache.h"
#include "broker/storage/archive/streams.h"
#include "common/base/mem.h"

#define OPERATIONS_MAX 4096u
#define BACKGROUND_MAX 4u    /* concurrent lookups of store times for statistics */
#define ATTEMPTS_MAX   4096u /* More would mean that the cache is too small to hold one lookup. */
#define SEARCH_WAIT_MS \
    2000u /* An older search omits slow objects, so that it answers before its client gives up. */
#define SEARCH_FAILURES_MAX \
    16u /* With more failing or slow objects in one page, the whole store is taken to be away. */

struct operation {
    struct cache_waiter waiter; /* first */
    struct archive_reader *reader;
    int (*attempt)(struct operation *op, struct lookup *l);
    uint32_t attempts;
    /* What it is about: */
    uint32_t topic_uid, queue_id;
    struct archive_query query;
    struct archive_search *search;
    struct archived_message message;
    /* At most one of these is set. */
    archive_loaded_fn loaded;
    archive_fetched_fn fetched;
    void *arg;
};

struct archive_reader {
    struct archive_context *a;
    struct archive_source source;
    struct cache *cache;
    struct streams *streams;
    STAILQ_HEAD(operations, cache_waiter) fresh; /* They begin in the next turn. */
    struct timer timer;
    uint32_t operation_count, background_count;
    const char *failure;
    struct position_cache positions;
};

static struct lookup lookup_of(const struct archive_reader *r)
{
    struct lookup l; /* The rest is large, and is written before it is read. */
    l.cache = r->cache;
    l.state = r->a->f->state;
    l.err.text[0] = '\0';
    return l;
}

/* ---- from the cache ---- */

static int find_block(struct archive_reader *r, struct lookup *l, const struct topic *t, uint32_t queue_id,
                      uint64_t offset, const struct run_row **run, const struct page **block)
{
    const struct located_run *at;
    int rc = streams_locate(r->streams, l, t, queue_id, offset, &at);
    if (rc != 0)
        return rc;
    *run = &at->run;
    return lookup_block(l, &at->object, &at->run, block);
}

/* An offset that compaction has emptied gets a position before all messages. It differs between queues, because
 * those that wait for each other by position (broker/messaging/consume/precedence.h) must never tie. */
static int get_rows(void *impl, const struct topic *t, uint32_t queue_id, uint64_t from, uint32_t max,
                    struct index_row *rows, uint32_t *count)
{
    struct archive_reader *r = impl;
    struct lookup l = lookup_of(r);
    const struct run_row *run;
    const struct page *block;
    if (find_block(r, &l, t, queue_id, from, &run, &block) != 0)
        return ERR_AGAIN;
    page_cache_stats(r->cache)->hits++;
    uint32_t index = rows_lower_bound(&block->rows, run->queue, from);
    for (*count = 0; *count < max && from < run->end; from++) {
        const struct message_row *m = index < block->rows.count ? rows_at(&block->rows, index) : NULL;
        bool is_kept = m && m->queue == run->queue && m->offset == from;
        rows[(*count)++] =
            is_kept ? (struct index_row){m->position, (uint32_t)m->size, (int32_t)m->tag_hash, m->store_ms}
                    : (struct index_row){.position = 1 + queue_id, .store_ms = run->oldest_ms};
        index += is_kept;
    }
    return 0;
}

static int get_position(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset,
                        dl_pos_t *position)
{
    struct archive_reader *r = impl;
    uint64_t queue = archive_queue(t->uid, queue_id);
    if (position_cache_find(&r->positions, queue, offset, position))
        return 0;
    struct index_row row = {0};
    uint32_t count;
    if (get_rows(r, t, queue_id, offset, 1, &row, &count) != 0)
        return ERR_AGAIN;
    position_cache_add(&r->positions, queue, offset, row.position);
    *position = row.position;
    return 0;
}

static const uint8_t *get_bytes(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset)
{
    struct lookup l = lookup_of(impl);
    const struct run_row *run;
    const struct page *block;
    if (find_block(impl, &l, t, queue_id, offset, &run, &block) != 0)
        return NULL;
    const struct message_row *m = block_row_from(block, run->queue, offset);
    return m && m->offset == offset ? block->messages + m->at : NULL;
}

static int seek(void *impl, const struct topic *t, uint32_t queue_id, struct archive_query query,
                uint64_t *offset)
{
    struct lookup l = lookup_of(impl);
    int rc = lookup_seek(&l, t, queue_id, query, offset);
    return rc == 0 || rc == ERR_NOT_FOUND ? rc : ERR_AGAIN;
}

/* ---- operations ---- */

static void finish(struct operation *op, int rc, const struct lookup *l)
{
    struct archive_reader *r = op->reader;
    r->operation_count--;
    r->failure = rc != 0 && l->err.text[0] ? l->err.text : NULL;
    if (op->loaded)
        op->loaded(op->arg, rc == ERR_TOO_LARGE && op->search ? ERR_AGAIN : rc);
    else if (op->fetched)
        op->fetched(op->arg, rc, &op->message);
    else
        r->background_count--;
    r->failure = NULL;
    free(op);
}

static void go_on(struct cache_waiter *waiter)
{
    struct operation *op = (struct operation *)waiter;
    struct archive_reader *r = op->reader;
    struct lookup l = lookup_of(r);
    int rc = archive_is_stopped(r->a) ? ERR_CLOSED : op->attempt(op, &l);
    if (rc == ERR_AGAIN) {
        l.err.text[0] = '\0';
        rc = ++op->attempts < ATTEMPTS_MAX ? page_cache_fetch(r->cache, &l.missing, waiter) : ERR_BUSY;
        if (rc == 0)
            return;
    }
    finish(op, rc, &l);
}

static void begin_fresh(void *arg)
{
    struct archive_reader *r = arg;
    struct operations fresh = STAILQ_HEAD_INITIALIZER(fresh);
    STAILQ_CONCAT(&fresh, &r->fresh);
    for (struct cache_waiter *w = STAILQ_FIRST(&fresh), *next; w; w = next) {
        next = STAILQ_NEXT(w, link);
        go_on(w);
    }
}

static int start(struct archive_reader *r, const struct operation *order)
{
    if (archive_is_stopped(r->a))
        return ERR_CLOSED;
    if (r->operation_count >= OPERATIONS_MAX)
        return ERR_BUSY;
    struct operation *op = memcpy(mem_new(1, sizeof *op), order, sizeof *op);
    op->waiter.wake = go_on;
    op->reader = r;
    r->operation_count++;
    STAILQ_INSERT_TAIL(&r->fresh, &op->waiter, link);
    timer_start(&r->timer, 0);
    return 0;
}

/* Returns NULL if the topic or the message has gone meanwhile. The caller sees that when it asks again. */
static const struct topic *topic_with_rows(const struct operation *op, const struct state *s)
{
    const struct topic *t = state_topic_by_uid(s, op->topic_uid);
    return t && state_is_archived(s, str_of(t->name), op->queue_id, op->query.value) ? t : NULL;
}

static int attempt_rows(struct operation *op, struct lookup *l)
{
    const struct topic *t = topic_with_rows(op, l->state);
    const struct run_row *run;
    const struct page *block;
    return t ? find_block(op->reader, l, t, op->queue_id, op->query.value, &run, &block) : 0;
}

static int attempt_run(struct operation *op, struct lookup *l)
{
    const struct topic *t = topic_with_rows(op, l->state);
    struct located_run at;
    return t ? lookup_run(l, t, op->queue_id, op->query.value, NULL, &at) : 0;
}

static int attempt_seek(struct operation *op, struct lookup *l)
{
    const struct topic *t = state_topic_by_uid(l->state, op->topic_uid);
    uint64_t offset;
    int rc = t ? lookup_seek(l, t, op->queue_id, op->query, &offset) : 0;
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int attempt_fetch(struct operation *op, struct lookup *l)
{
    return lookup_message(l, op->query.value, &op->message);
}

static bool is_too_slow(const struct operation *op, struct lookup *l)
{
    return loop_now_ms(op->reader->a->f->loop) >= op->search->begun_ms + SEARCH_WAIT_MS &&
           page_cache_is_troubled(l->cache, &l->missing);
}

static int attempt_search(struct operation *op, struct lookup *l)
{
    for (struct archive_search *search = op->search;; search->objects_left--) {
        const struct archive_object *o = NULL;
        int rc = lookup_key(l, search, &o);
        if (rc == 0 || rc == ERR_NOT_FOUND || rc == ERR_TOO_LARGE || !search->may_omit ||
            (rc == ERR_AGAIN && !is_too_slow(op, l)))
            return rc;
        ENSURE(o && o->from < search->before && search->objects_left > 0);
        if (rc == ERR_AGAIN) {
            page_cache_try_fetch(l->cache, &l->missing); /* It may have recovered since its last failure. */
            rc = err_set(&l->err, ERR_TIMEOUT, "the store does not deliver %s in time",
                         object_is_carried(o) ? OBJECT_CARRIED_NAME
                                              : layout_data_name(vault_layout(op->reader->a->vault), o).text);
        }
        if (rc != ERR_DAMAGED && ++search->failures > SEARCH_FAILURES_MAX)
            return rc;
        if (search->omitted.code == 0)
            err_set(&search->omitted, rc, "%s", l->err.text);
        search->before = o->from;
    }
}

static int load(void *impl, const struct topic *t, uint32_t queue_id, struct archive_query query,
                archive_loaded_fn done, void *arg)
{
    struct archive_reader *r = impl;
    page_cache_stats(r->cache)->misses++;
    return start(r, &(struct operation){.attempt = query.kind == QUERY_ROWS ? attempt_rows : attempt_seek,
                                        .topic_uid = t->uid,
                                        .queue_id = queue_id,
                                        .query = query,
                                        .loaded = done,
                                        .arg = arg});
}

static int fetch(void *impl, uint64_t table_position, archive_fetched_fn done, void *arg)
{
    return start(impl,
                 &(struct operation){
                     .attempt = attempt_fetch, .query.value = table_position, .fetched = done, .arg = arg});
}

static int search(void *impl, struct archive_search *wanted, archive_loaded_fn done, void *arg)
{
    return start(
        impl, &(struct operation){.attempt = attempt_search, .search = wanted, .loaded = done, .arg = arg});
}

/* Returns 0 until the run is in the cache. */
static uint64_t store_time(void *impl, const struct topic *t, uint32_t queue_id, uint64_t offset)
{
    struct archive_reader *r = impl;
    struct lookup l = lookup_of(r);
    struct located_run at;
    const struct page *block;
    int rc = lookup_run(&l, t, queue_id, offset, NULL, &at);
    if (rc == 0) {
        const struct message_row *m = lookup_block(&l, &at.object, &at.run, &block) == 0
                                          ? block_row_from(block, at.run.queue, offset)
                                          : NULL;
        return m ? m->store_ms : offset == at.run.first ? at.run.oldest_ms : at.run.newest_ms;
    }
    struct operation op = {
        .attempt = attempt_run, .topic_uid = t->uid, .queue_id = queue_id, .query.value = offset};
    if (rc == ERR_AGAIN && r->background_count < BACKGROUND_MAX && start(r, &op) == 0)
        r->background_count++;
    return 0;
}

static uint64_t until_ms(void *impl, const struct topic *t)
{
    const struct state *state = ((const struct archive_reader *)impl)->a->f->state;
    struct archive_view view;
    state_archive_view(state, t, &view);
    uint32_t index = archive_view_find(&view, state_local_begin(state, t));
    return view.count > 0 ? archive_view_at(&view, index < view.count ? index : view.count - 1)->newest_ms
                          : 0;
}

static const char *failure(void *impl)
{
    return ((const struct archive_reader *)impl)->failure;
}

/* ---- life ---- */

static void on_fetched(void *arg)
{
    struct archive_reader *r = arg;
    struct lookup l = lookup_of(r);
    if (!archive_is_stopped(r->a))
        streams_prefetch(r->streams, &l);
}

struct archive_reader *archive_reader_new(struct archive_context *a)
{
    struct archive_reader *r = mem_new(1, sizeof *r);
    r->a = a;
    r->source = (struct archive_source){r,        get_rows, get_position, seek,   get_bytes, store_time,
                                        until_ms, load,     fetch,        search, failure};
    r->cache = page_cache_new(a, on_fetched, r);
    r->streams = streams_new(a);
    STAILQ_INIT(&r->fresh);
    timer_init(&r->timer, a->f->loop, begin_fresh, r);
    state_set_archive_source(a->f->state, &r->source);
    return r;
}

void archive_reader_stop(struct archive_reader *r)
{
    timer_stop(&r->timer);
    begin_fresh(r);
}

void archive_reader_free(struct archive_reader *r)
{
    state_set_archive_source(r->a->f->state, NULL);
    timer_release(&r->timer);
    streams_free(r->streams);
    position_cache_release(&r->positions);
    page_cache_free(r->cache);
    free(r);
}

const struct cache_stats *archive_reader_stats(const struct archive_reader *r)
{
    return page_cache_stats(r->cache);
}
