/* inflater.c - the table of recent results, the least recently used first; see inflater.h. */
#include "broker/pipeline/message/inflater.h"

#include <sys/queue.h>

#include "broker/pipeline/context/events.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/base/table.h"

/* What has become of one compressed body. */
struct result {
    int32_t method;
    int rc;
    size_t max_bytes;  /* With ERR_TOO_LARGE, it has exceeded this limit. */
    struct buf *plain; /* It is NULL unless rc is 0. */
    size_t bytes;
    TAILQ_ENTRY(result) by_use;
    UT_hash_handle hh;
    char compressed[];
};

struct inflater {
    struct result *results;
    TAILQ_HEAD(, result) by_use;
    size_t bytes, max_bytes;
    struct timer idle;
};

static void drop(struct inflater *inflater, struct result *r)
{
    ENSURE(inflater->results);
    HASH_DEL(inflater->results, r);
    TAILQ_REMOVE(&inflater->by_use, r, by_use);
    inflater->bytes -= r->bytes;
    buf_unref(r->plain);
    free(r);
}

static void drop_all(void *arg)
{
    struct inflater *inflater = arg;
    /* NOLINTBEGIN(clang-analyzer-unix.Malloc): HASH_DEL moves the head. */
    while (inflater->results)
        drop(inflater, inflater->results);
    /* NOLINTEND(clang-analyzer-unix.Malloc) */
}

static struct result *find(const struct inflater *inflater, struct str body, uint32_t hash)
{
    struct result *r;
    HASH_FIND_BYHASHVALUE(hh, inflater->results, body.p, body.len, hash, r);
    return r;
}

static void keep(struct inflater *inflater, const struct message *m, size_t max_bytes, int rc,
                 struct buf *plain)
{
    uint32_t hash = crc32c(0, m->body.p, m->body.len);
    struct result *r = find(inflater, m->body, hash);
    if (r)
        drop(inflater, r);
    r = mem_resize(NULL, 1, sizeof *r + m->body.len);
    *r = (struct result){.method = m->sys_flag & SYS_COMPRESSION_MASK,
                         .rc = rc,
                         .max_bytes = max_bytes,
                         .plain = plain ? buf_ref(plain) : NULL,
                         .bytes = sizeof *r + m->body.len + (plain ? plain->cap : 0)};
    copy_to((uint8_t *)r->compressed, m->body);
    /* NOLINTBEGIN(clang-analyzer-unix.Malloc): drop takes a result off the list. */
    while (inflater->results && inflater->bytes + r->bytes > inflater->max_bytes)
        drop(inflater, TAILQ_FIRST(&inflater->by_use));
    /* NOLINTEND(clang-analyzer-unix.Malloc) */
    HASH_ADD_KEYPTR_BYHASHVALUE(hh, inflater->results, r->compressed, m->body.len, hash, r);
    TAILQ_INSERT_TAIL(&inflater->by_use, r, by_use);
    inflater->bytes += r->bytes;
    timer_start(&inflater->idle, INFLATER_KEEP_MS);
}

/* Returns ERR_NOT_FOUND if no result answers the question. */
static int look_up(struct inflater *inflater, const struct message *m, size_t max_bytes, struct buf **plain)
{
    struct result *r = find(inflater, m->body, crc32c(0, m->body.p, m->body.len));
    if (!r || r->method != (m->sys_flag & SYS_COMPRESSION_MASK) ||
        (r->rc == ERR_TOO_LARGE && max_bytes > r->max_bytes))
        return ERR_NOT_FOUND;
    TAILQ_REMOVE(&inflater->by_use, r, by_use);
    TAILQ_INSERT_TAIL(&inflater->by_use, r, by_use);
    timer_start(&inflater->idle, INFLATER_KEEP_MS);
    if (r->rc != 0)
        return r->rc;
    if (r->plain->len > max_bytes)
        return ERR_TOO_LARGE;
    *plain = buf_ref(r->plain);
    return 0;
}

int inflater_inflate(struct inflater *inflater, const struct message *m, size_t max_bytes,
                     int64_t *budget_bytes, struct inflation **unfinished, struct buf **plain)
{
    if (!*unfinished) {
        int rc = look_up(inflater, m, max_bytes, plain);
        if (rc != ERR_NOT_FOUND)
            return rc;
        *unfinished = inflation_new(m->sys_flag, m->body, max_bytes);
    }
    if (!*unfinished)
        return ERR_UNSUPPORTED;
    int rc = inflation_run(*unfinished, budget_bytes, plain);
    if (rc == ERR_AGAIN)
        return rc;
    inflation_free(*unfinished);
    *unfinished = NULL;
    keep(inflater, m, max_bytes, rc, rc == 0 ? *plain : NULL);
    return rc;
}

struct inflater *inflater_new(struct loop *loop, size_t kept_max_bytes)
{
    struct inflater *inflater = mem_new(1, sizeof *inflater);
    inflater->max_bytes = kept_max_bytes;
    TAILQ_INIT(&inflater->by_use);
    timer_init(&inflater->idle, loop, drop_all, inflater);
    return inflater;
}

void inflater_free(struct inflater *inflater)
{
    drop_all(inflater);
    timer_release(&inflater->idle);
    free(inflater);
}

static void on_free(void *self, const struct front_event *)
{
    inflater_free(self);
}

const struct module inflater_module = {{
    [EVENT_FREE] = on_free,
}};
