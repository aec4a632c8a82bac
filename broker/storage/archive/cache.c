/* cache.c - see cache.h. */
#include "broker/storage/archive/cache.h"

#include "common/base/mem.h"
#include "dledger/store/store.h"

#define FETCHES_MAX     256u
#define DAMAGE_KEPT_MS  5000u
#define FAILURE_KEPT_MS 500u
#define SLOW_MS         500u /* A fetch that has run for so long is troubled. */

struct page_key {
    uint64_t origin, series, term, serial, at;
};

struct entry {
    struct task task;
    struct cache *cache;
    struct page_key key;
    struct page_request request;
    struct buf *block;
    struct page page;
    uint64_t bytes, begun_ms, failed_until_ms;
    bool is_troubled;
    bool is_fetching, is_unread; /* The second is true for a prefetched page until its first use. */
    STAILQ_HEAD(waiters, cache_waiter) waiters;
    TAILQ_ENTRY(entry) link;
    UT_hash_handle hh;
};

struct cache {
    struct archive_context *a;
    struct entry *entries;
    TAILQ_HEAD(entries, entry) blocks, indexes; /* The least recently used come first. */
    struct entries running;
    struct timer watch; /* for slow fetches */
    uint64_t index_bytes, unread_bytes;
    struct cache_stats stats;
    void (*on_fetched)(void *arg);
    void *arg;
};

static void wake_all(struct waiters *waiters)
{
    for (struct cache_waiter *w = STAILQ_FIRST(waiters), *next; w; w = next) {
        next = STAILQ_NEXT(w, link);
        w->wake(w);
    }
}

static void watch_fetches(void *arg)
{
    struct cache *c = arg;
    if (archive_is_stopped(c->a) || c->stats.fetching == 0)
        return;
    timer_start(&c->watch, SLOW_MS);
    struct waiters waiters = STAILQ_HEAD_INITIALIZER(waiters);
    for (struct entry *e = TAILQ_FIRST(&c->running); e; e = TAILQ_NEXT(e, link)) {
        e->is_troubled |= loop_now_ms(c->a->f->loop) >= e->begun_ms + SLOW_MS;
        if (e->is_troubled)
            STAILQ_CONCAT(&waiters, &e->waiters);
    }
    wake_all(&waiters);
}

struct cache *page_cache_new(struct archive_context *a, void (*on_fetched)(void *arg), void *arg)
{
    struct cache *c = mem_new(1, sizeof *c);
    c->a = a;
    c->on_fetched = on_fetched;
    c->arg = arg;
    TAILQ_INIT(&c->blocks);
    TAILQ_INIT(&c->indexes);
    TAILQ_INIT(&c->running);
    timer_init(&c->watch, a->f->loop, watch_fetches, c);
    return c;
}

struct cache_stats *page_cache_stats(struct cache *c)
{
    return &c->stats;
}

static void mark_read(struct entry *e)
{
    e->cache->unread_bytes -= e->is_unread ? e->request.where.len : 0;
    e->is_unread = false;
}

static bool is_index(const struct entry *e)
{
    return e->request.kind != PAGE_MESSAGES;
}

static struct entries *list_of(const struct entry *e)
{
    return is_index(e) ? &e->cache->indexes : &e->cache->blocks;
}

static void free_entry(struct entry *e)
{
    rows_release(&e->page.rows);
    buf_unref(e->block);
    free(e);
}

static void evict(struct cache *c, struct entry *e)
{
    mark_read(e);
    c->stats.bytes -= e->bytes;
    c->index_bytes -= is_index(e) ? e->bytes : 0;
    TAILQ_REMOVE(list_of(e), e, link);
    HASH_DEL(c->entries, e); /* NOLINT(clang-analyzer-core.NullDereference): Every entry is in the table. */
    free_entry(e);
}

void page_cache_free(struct cache *c)
{
    ENSURE(c->stats.fetching == 0);
    struct entry *first = c->entries;
    HASH_CLEAR(hh, c->entries);
    for (struct entry *e = first, *next; e; e = next) {
        next = e->hh.next;
        free_entry(e);
    }
    timer_release(&c->watch);
    free(c);
}

static struct page_key key_of(const struct archive_object *o, struct extent where)
{
    return (struct page_key){o->origin, o->series, o->term, o->serial, where.at};
}

static struct entry *find(struct cache *c, const struct archive_object *o, struct extent where)
{
    struct page_key key = key_of(o, where);
    struct entry *e;
    HASH_FIND(hh, c->entries, &key, sizeof key, e);
    return e;
}

static bool needs_fetch(const struct entry *e)
{
    return !e ||
           (!e->is_fetching && e->task.rc != 0 && loop_now_ms(e->cache->a->f->loop) >= e->failed_until_ms);
}

static void touch(struct entry *e)
{
    if (e->is_fetching)
        return;
    TAILQ_REMOVE(list_of(e), e, link);
    TAILQ_INSERT_TAIL(list_of(e), e, link);
}

/* Returns the object's oldest running fetch if it may have no more, else NULL. */
static struct entry *blocking_fetch(struct cache *c, const struct archive_object *o)
{
    if (c->stats.fetching < SHARED_FETCHES_MAX)
        return NULL;
    for (struct entry *e = TAILQ_FIRST(&c->running); e; e = TAILQ_NEXT(e, link)) {
        struct page_key key = key_of(o, e->request.where);
        if (memcmp(&key, &e->key, sizeof key) == 0)
            return e;
    }
    return NULL;
}

bool page_cache_is_troubled(struct cache *c, const struct page_request *request)
{
    const struct entry *e = find(c, &request->object, request->where);
    e = e ? e : blocking_fetch(c, &request->object);
    return e && e->is_troubled;
}

int page_cache_get(struct cache *c, const struct archive_object *o, struct extent where,
                   const struct page **page, struct err *err)
{
    struct entry *e = find(c, o, where);
    if (!e)
        return ERR_AGAIN;
    touch(e);
    if (e->is_fetching || needs_fetch(e))
        return ERR_AGAIN;
    mark_read(e);
    *page = &e->page;
    if (e->task.rc != 0)
        *err = e->task.err;
    return e->task.rc;
}

/* ---- fetching ---- */

static int fetch(struct task *task)
{
    struct entry *e = (struct entry *)task;
    struct vault *vault = e->cache->a->vault;
    struct object_name name = layout_data_name(vault_layout(vault), &e->request.object);
    struct str contents;
    if (e->request.where.len == 0)
        return err_set(&task->err, ERR_DAMAGED, "%s: has a malformed index", name.text);
    int rc = vault_read_block(vault, name.text, e->request.where, &e->block, &contents, &task->err);
    rc = rc != 0 ? rc : page_decode(e->request.kind, contents, name.text, &e->page, &task->err);
    if (rc != 0 || e->request.kind != PAGE_MESSAGES) {
        buf_unref(e->block);
        e->block = NULL;
    }
    return rc;
}

/* A lookup needs its index pages together with its block. So index pages keep half of the cache, even if a block is
 * larger than the rest. */
static void make_room(struct cache *c)
{
    uint64_t limit = (uint64_t)c->a->settings->cache_bytes;
    struct entry *next;
    for (struct entry *e = TAILQ_FIRST(&c->indexes);
         e && c->stats.bytes > limit && c->index_bytes > limit / 2; e = next) {
        next = TAILQ_NEXT(e, link);
        evict(c, e);
    }
    for (struct entry *e = TAILQ_FIRST(&c->blocks); e && c->stats.bytes > limit; e = next) {
        next = TAILQ_NEXT(e, link);
        evict(c, e);
    }
}

static void on_fetched(struct task *task)
{
    struct entry *e = (struct entry *)task;
    struct cache *c = e->cache;
    e->is_troubled = task->rc != 0;
    if (task->rc != 0 && !object_is_carried(&e->request.object))
        archive_note_unreadable(c->a, "reading", &e->request.object, &task->err);
    if (task->rc != 0)
        mark_read(e);
    TAILQ_REMOVE(&c->running, e, link);
    e->is_fetching = false;
    e->failed_until_ms =
        loop_now_ms(c->a->f->loop) + (task->rc == ERR_DAMAGED ? DAMAGE_KEPT_MS : FAILURE_KEPT_MS);
    e->bytes = sizeof *e + (e->block ? e->block->cap : 0) +
               (uint64_t)e->page.rows.cap * e->page.rows.columns * sizeof(uint64_t);
    c->stats.fetching--;
    c->stats.bytes += e->bytes;
    c->stats.fetched_bytes += e->bytes;
    make_room(c);
    c->index_bytes += is_index(e) ? e->bytes : 0;
    TAILQ_INSERT_TAIL(list_of(e), e, link);
    struct waiters waiters = STAILQ_HEAD_INITIALIZER(waiters);
    STAILQ_CONCAT(&waiters, &e->waiters);
    wake_all(&waiters);
    c->on_fetched(c->arg);
}

/* A block is checked on the loop, which takes less time than copying it did. */
static void on_log_read(void *arg, int err)
{
    struct entry *e = arg;
    const struct page_request *request = &e->request;
    struct task *task = &e->task;
    task->rc = err != 0 ? err_set(&task->err, err, "the log cannot be read: %s", err_text(err))
                        : object_decode_carried_page(e->block->data, request->kind, request->where, &e->page,
                                                     &task->err);
    if (task->rc == ERR_DAMAGED && !e->cache->a->f->stopped)
        dl_store_suspect(e->cache->a->f->store, request->object.serial + request->where.at);
    if (task->rc != 0 || request->kind != PAGE_MESSAGES) {
        buf_unref(e->block);
        e->block = NULL;
    }
    on_fetched(task);
}

/* Returns false if the read cannot begin. */
static bool read_from_log(struct cache *c, struct entry *e, const struct page_request *request)
{
    struct extent where = request->where;
    if (where.len > request->object.size || where.at > request->object.size - where.len)
        return false;
    e->block = buf_new(where.len);
    struct dl_range range = {request->object.serial + where.at, (uint32_t)where.len, e->block->data};
    return dl_store_read_async(c->a->f->store, &range, 1, on_log_read, e) == 0;
}

/* Returns NULL if the log takes no read now. */
static struct entry *start_fetch(struct cache *c, const struct page_request *request)
{
    struct entry *e = mem_new(1, sizeof *e);
    bool is_carried = object_is_carried(&request->object);
    if (is_carried && !read_from_log(c, e, request)) {
        free_entry(e);
        return NULL;
    }
    struct entry *failed = find(c, &request->object, request->where);
    ENSURE(needs_fetch(failed));
    e->is_troubled = failed != NULL;
    if (failed)
        evict(c, failed);
    e->cache = c;
    e->begun_ms = loop_now_ms(c->a->f->loop);
    e->key = key_of(&request->object, request->where);
    e->request = *request;
    e->is_fetching = true;
    STAILQ_INIT(&e->waiters);
    HASH_ADD(hh, c->entries, key, sizeof e->key, e);
    TAILQ_INSERT_TAIL(&c->running, e, link);
    if (c->stats.fetching++ == 0)
        timer_start(&c->watch, SLOW_MS);
    if (!is_carried)
        task_start(&e->task, c->a->fetchers, fetch, on_fetched);
    return e;
}

/* A replica that gives its archive up has the table of its objects for a while, but no way to them. */
static bool is_out_of_reach(const struct cache *c, const struct page_request *request)
{
    return archive_is_stopped(c->a) || (!c->a->vault && !object_is_carried(&request->object));
}

int page_cache_fetch(struct cache *c, const struct page_request *request, struct cache_waiter *waiter)
{
    struct entry *e = find(c, &request->object, request->where);
    if (is_out_of_reach(c, request))
        return ERR_CLOSED;
    if (needs_fetch(e))
        e = blocking_fetch(c, &request->object);
    if (!e && c->stats.fetching >= FETCHES_MAX)
        return ERR_BUSY;
    e = e ? e : start_fetch(c, request);
    if (!e)
        return ERR_BUSY;
    ENSURE(e->is_fetching);
    STAILQ_INSERT_TAIL(&e->waiters, waiter, link);
    return 0;
}

void page_cache_try_fetch(struct cache *c, const struct page_request *request)
{
    if (!is_out_of_reach(c, request) && c->stats.fetching < FETCHES_MAX / 2 &&
        needs_fetch(find(c, &request->object, request->where)) && !blocking_fetch(c, &request->object))
        (void)start_fetch(c, request);
}

bool page_cache_prefetch(struct cache *c, const struct page_request *request)
{
    struct entry *e = find(c, &request->object, request->where);
    if (e) {
        touch(e); /* It must outlast the blocks that its reader has left behind. */
        return true;
    }
    if (is_out_of_reach(c, request) || c->stats.fetching >= SHARED_FETCHES_MAX ||
        c->unread_bytes + request->where.len > (uint64_t)c->a->settings->cache_bytes / 2)
        return false;
    e = start_fetch(c, request);
    if (!e)
        return false;
    e->is_unread = true;
    c->unread_bytes += request->where.len;
    return true;
}
