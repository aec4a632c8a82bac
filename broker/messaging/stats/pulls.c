/* pulls.c - see pulls.h. */
#include "broker/messaging/stats/pulls.h"

#include <sys/queue.h>

#include "broker/pipeline/context/context.h"
#include "broker/state/base/names.h"
#include "common/base/mem.h"
#include "common/base/table_sparse.h"

#define KEY_MAX       (8u + GROUP_NAME_MAX)
#define NEWS_EVERY_MS 60000u /* else an idle client would seem not to have pulled for hours */
#define POPPING_MS    60000u /* A consumer that is still there pops again within this time. */
#define AWAITED_MS    10000u /* A spool that still waits asks again within this time. */

struct row {
    char *client;
    uint64_t offset, asked, pulled_ms, moved_ms;
    uint64_t news_ms; /* when a pull last counted as news */
    struct lag_trend trend;
    struct failure_series failures;
    struct withheld withheld;
    struct unmatched unmatched;
    uint64_t expected;                           /* See pulls_expect; valid while is_expected is set. */
    uint64_t awaited_until_ms;                   /* only in the row of queue 0 */
    uint64_t popping_since_ms, popping_until_ms; /* These too are only in the row of queue 0. */
    bool is_expected;
    uint32_t rewinds;
    uint32_t office; /* pulls.office at the last pull */
    TAILQ_ENTRY(row) by_use;
    UT_hash_handle hh;
    char key[]; /* topic uid, queue id, group */
};

struct pulls {
    struct row *rows;
    TAILQ_HEAD(, row) by_use;  /* the one unused for longest comes first */
    uint32_t office;           /* how often this replica has begun to lead */
    uint64_t begun_ms;         /* the last time */
    uint64_t forgotten_ms;     /* the latest moved_ms of a forgotten row: it stands in for all of them */
    uint64_t awaited_until_ms; /* the latest of all rows */
};

static size_t make_key(char *key, struct group_queue q)
{
    ENSURE(q.group.len <= GROUP_NAME_MAX);
    put_le32(key, q.topic_uid);
    put_le32(key + 4, q.queue_id);
    memcpy(key + 8, q.group.p, q.group.len);
    return 8 + q.group.len;
}

static struct row *find(const struct pulls *p, struct group_queue q)
{
    char key[KEY_MAX];
    size_t len = make_key(key, q);
    struct row *row;
    HASH_FIND(hh, p->rows, key, len, row);
    return row;
}

static void forget(struct pulls *p, struct row *row)
{
    if (row->moved_ms > p->forgotten_ms)
        p->forgotten_ms = row->moved_ms;
    TAILQ_REMOVE(&p->by_use, row, by_use);
    HASH_DEL(p->rows, row);
    free(row->client);
    free(row);
}

/* The queue's row, made if need be. It becomes the last to be forgotten. */
static struct row *use(struct pulls *p, struct group_queue q)
{
    struct row *row = find(p, q);
    if (row) {
        TAILQ_REMOVE(&p->by_use, row, by_use);
    } else {
        if (HASH_COUNT(p->rows) >= PULLS_MAX)
            forget(p, TAILQ_FIRST(&p->by_use));
        row = mem_new(1, sizeof *row + 8 + q.group.len);
        row->moved_ms = p->forgotten_ms;
        size_t len = make_key(row->key, q);
        HASH_ADD_KEYPTR(hh, p->rows, row->key, len, row);
    }
    TAILQ_INSERT_TAIL(&p->by_use, row, by_use);
    return row;
}

struct last_pull pulls_last(const struct pulls *p, struct group_queue q)
{
    const struct row *row = find(p, q);
    uint64_t moved_ms = row ? row->moved_ms : p->forgotten_ms;
    if (moved_ms < p->begun_ms)
        moved_ms = p->begun_ms;
    struct lag_trend trend = row && row->moved_ms >= p->begun_ms ? row->trend : (struct lag_trend){0};
    if (!row || row->office != p->office)
        return (struct last_pull){.moved_ms = moved_ms, .trend = trend};
    return (struct last_pull){row->client, row->offset, row->pulled_ms, moved_ms,
                              trend,       row->asked,  row->rewinds};
}

/* This replica begins to lead. What it knows from an earlier term no longer counts. */
static void pulls_begin(struct pulls *p, uint64_t now_ms)
{
    p->office++;
    p->begun_ms = now_ms;
}

bool pulls_on_pull(struct pulls *p, struct group_queue q, const char *client, uint64_t offset,
                   uint64_t now_ms)
{
    struct row *row = use(p, q);
    bool same_client = row->office == p->office && row->client && strcmp(row->client, client) == 0;
    bool same_offset = row->offset == offset;
    if (!same_client) {
        free(row->client);
        row->client = mem_copy(client, strlen(client));
        row->is_expected = false;
    }
    row->rewinds = row->office == p->office ? row->rewinds + (offset < row->offset) : 0;
    row->office = p->office;
    row->offset = row->asked = offset;
    row->pulled_ms = now_ms;
    bool is_news = !same_client || !same_offset || now_ms - row->news_ms >= NEWS_EVERY_MS;
    if (is_news)
        row->news_ms = now_ms;
    return is_news;
}

void pulls_on_answer(struct pulls *p, struct group_queue q, uint64_t next)
{
    struct row *row = find(p, q);
    /* Never backwards: the answer may be to a pull that the queue's former owner has left waiting. */
    if (row && next > row->offset)
        row->offset = next;
}

void pulls_expect(struct pulls *p, struct group_queue q, uint64_t next)
{
    struct row *row = use(p, q);
    row->expected = next;
    row->is_expected = true;
}

bool pulls_is_expected(const struct pulls *p, struct group_queue q, const char *client, uint64_t offset)
{
    const struct row *row = find(p, q);
    return row && row->is_expected && row->expected == offset && row->office == p->office && row->client &&
           strcmp(row->client, client) == 0;
}

struct lag_trend *pulls_on_move(struct pulls *p, struct group_queue q, uint64_t now_ms)
{
    struct row *row = use(p, q);
    row->is_expected = false;
    if (row->moved_ms < p->begun_ms)
        row->trend = (struct lag_trend){0};
    row->moved_ms = now_ms;
    row->rewinds = 0;
    return &row->trend;
}

const struct failure_series *pulls_failures(const struct pulls *p, struct group_queue q)
{
    const struct row *row = find(p, q);
    return row ? &row->failures : NULL;
}

struct failure_series *pulls_on_failure(struct pulls *p, struct group_queue q)
{
    return &use(p, q)->failures;
}

const struct withheld *pulls_withheld(const struct pulls *p, struct group_queue q)
{
    const struct row *row = find(p, q);
    return row ? &row->withheld : NULL;
}

struct withheld *pulls_on_withheld(struct pulls *p, struct group_queue q)
{
    return &use(p, q)->withheld;
}

const struct unmatched *pulls_unmatched(const struct pulls *p, struct group_queue q)
{
    const struct row *row = find(p, q);
    return row ? &row->unmatched : NULL;
}

struct unmatched *pulls_on_unmatched(struct pulls *p, struct group_queue q)
{
    return &use(p, q)->unmatched;
}

void pulls_on_unannounced_pop(struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms)
{
    struct row *row = use(p, (struct group_queue){group, topic_uid, 0});
    if (now_ms >= row->popping_until_ms)
        row->popping_since_ms = now_ms;
    row->popping_until_ms = now_ms + POPPING_MS;
}

bool pulls_is_popping(const struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms,
                      uint64_t *since_ms)
{
    const struct row *row = find(p, (struct group_queue){group, topic_uid, 0});
    if (!row || now_ms >= row->popping_until_ms)
        return false;
    *since_ms = row->popping_since_ms;
    return true;
}

void pulls_on_awaited(struct pulls *p, struct str group, uint32_t topic_uid, uint64_t now_ms)
{
    p->awaited_until_ms = now_ms + AWAITED_MS;
    use(p, (struct group_queue){group, topic_uid, 0})->awaited_until_ms = p->awaited_until_ms;
}

void pulls_each_awaited(const struct pulls *p, uint64_t now_ms, void (*fn)(void *arg, struct group_queue q),
                        void *arg)
{
    for (const struct row *row = p->rows; row && now_ms < p->awaited_until_ms; row = row->hh.next)
        if (now_ms < row->awaited_until_ms)
            fn(arg, (struct group_queue){{row->key + 8, row->hh.keylen - 8}, get_le32(row->key), 0});
}

struct pulls *pulls_new(void)
{
    struct pulls *p = mem_new(1, sizeof *p);
    TAILQ_INIT(&p->by_use);
    return p;
}

void pulls_free(struct pulls *p)
{
    while (p->rows)
        forget(p, p->rows);
    free(p);
}

static void on_began_serving(void *self, const struct front_event *e)
{
    pulls_begin(self, loop_now_ms(e->f->loop));
}

static void on_free(void *self, const struct front_event *)
{
    pulls_free(self);
}

const struct module pulls_module = {{
    [EVENT_BEGAN_SERVING] = on_began_serving,
    [EVENT_FREE] = on_free,
}};
