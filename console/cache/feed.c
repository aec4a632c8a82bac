/* feed.c - see feed.h. */
#include "console/cache/feed.h"

#include <sys/param.h>

#include "admin/stats/row_by_row.h"
#include "common/auth/credentials.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/runtime/worker.h"

#define WATCHED_EVERY_MS 900u /* with the mirror's tick: once a second */
#define ALONE_EVERY_MS   1900u
#define TIMEOUT_MS       5000u
#define PAGE_BYTES       (256 * 1024) /* is taken in within one turn of the loop */
#define MS_PER_PAGE      250u         /* see pause_ms */
#define PAUSE_MAX_MS     8000u
#define REFILL_EVERY_MS  60000u /* what did not fit into the census may fit by then */

#define THREADS          8u
#define ROUND_TOPICS_MAX 64u
#define ROUND_MS         1000u /* then no further topic is begun */
#define ROUND_MAX_BYTES  (8u << 20)
#define LIST_EVERY_MS    10000u /* the names, and the topics that nobody looks at */

static const char *take_page(struct feed *f, struct str page)
{
    struct census_page into = {.census = f->all->census, .source = &f->source};
    if (change_read_page(page, census_add, &into, &f->cursor) != 0)
        return "malformed";
    if (f->cursor.pages == 0) {
        f->complete_ms = clock_mono_ms();
        f->source.why = NULL;
    }
    return NULL;
}

/* ---- row by row ---- */

/* While feed.on_thread, this belongs to that thread. */
struct round {
    struct job job; /* first */
    struct feed *feed;
    struct asker *asker;
    struct route_broker leader;
    uint64_t begun_ms, listed_ms;
    bool lists;
    uint32_t count;
    struct turn {
        char topic[CHANGE_NAME_MAX + 1];
        uint32_t queues;
        uint8_t type;
        bool wanted;
        uint64_t urgency;
    } turns[ROUND_TOPICS_MAX + 1]; /* the most urgent first */
    struct bld page;
    int failed;
};

static int write_record(void *arg, const struct change *c)
{
    struct bld *page = arg;
    change_write(page, c);
    return page->full ? ERR_TOO_LARGE : 0;
}

static void run_round(struct job *job)
{
    struct round *r = (struct round *)job;
    struct row_by_row rows = {{r->asker, NULL}, &r->leader, write_record, &r->page, false};
    struct err err;
    asker_limit(r->asker, clock_mono_ms() + TIMEOUT_MS, NULL);
    int rc = r->lists ? row_by_row_begin_anew(&rows, true, &err) : row_by_row_begin(&rows, &err);
    uint64_t until_ms = clock_mono_ms() + ROUND_MS;
    for (const struct turn *t = r->turns; t < r->turns + r->count && rc == 0 && clock_mono_ms() < until_ms;
         t++) {
        /* A client that does not answer uses up the time: the round after a failure does without them. */
        rows.with_clients = t->wanted && !r->failed;
        rc = row_by_row_topic(&rows, t->topic, t->queues, t->type, &err);
    }
    r->failed = rc != 0 ? rc : row_by_row_end(&rows, &err);
}

static void end_round(struct job *job)
{
    struct round *r = (struct round *)job;
    struct feed *f = r->feed;
    f->on_thread = false;
    const char *why = r->failed == ERR_TOO_LARGE ? "tooLarge"
                      : r->failed == ERR_TIMEOUT ? "silent"
                                                 : "unreachable";
    if (!r->failed)
        why = take_page(f, buf_str(r->page.b));
    if (!why && r->lists)
        r->listed_ms = r->begun_ms;
    poll_count(&f->poll, clock_mono_ms() - r->begun_ms, why);
    bld_drop(&r->page);
}

static void offer_turn(struct round *r, const struct census_topic *t, const struct share *share)
{
    enum { PREFERENCE = 20 }; /* a topic that is looked at ages so much faster */
    bool wanted = t->wanted_ms + WANTED_FOR_MS > r->begun_ms;
    uint64_t urgency = (clock_wall_ms() - share->told_ms) * (wanted ? PREFERENCE : 1);
    if (urgency < LIST_EVERY_MS)
        return;
    uint32_t i = r->count;
    for (; i > 0 && r->turns[i - 1].urgency < urgency; i--)
        r->turns[i] = r->turns[i - 1];
    r->turns[i] = (struct turn){"", share->queue_count, t->type, wanted, urgency};
    strcpy(r->turns[i].topic, t->name);
    r->count += r->count < ROUND_TOPICS_MAX;
}

static void begin_round(struct feed *f, const struct route_broker *leader)
{
    struct round *r = f->round;
    r->leader = *leader;
    r->begun_ms = clock_mono_ms();
    r->lists = r->listed_ms == 0 || r->begun_ms - r->listed_ms >= LIST_EVERY_MS;
    r->page = bld_of(ROUND_MAX_BYTES);
    r->count = 0;
    for (const struct census_topic *t = r->lists ? NULL : f->all->census->topics; t; t = t->hh.next)
        if (census_share(t, &f->source))
            offer_turn(r, t, census_share(t, &f->source));
    if (!f->all->threads)
        f->all->threads = worker_new(f->all->loop, "row-by-row", THREADS);
    f->on_thread = worker_submit(f->all->threads, &r->job) == 0;
}

static void go_row_by_row(struct feed *f)
{
    f->round = mem_new(1, sizeof *f->round);
    f->round->job = (struct job){.run = run_round, .done = end_round};
    f->round->feed = f;
    struct loop *loop = loop_new();
    credentials_attach(credentials_of(f->all->loop), loop);
    f->round->asker = asker_new(loop);
}

static void stop_row_by_row(struct feed *f)
{
    if (!f->round)
        return;
    struct loop *loop = asker_loop(f->round->asker);
    asker_free(f->round->asker);
    loop_free(loop);
    bld_drop(&f->round->page);
    free(f->round);
    f->round = NULL;
}

/* ---- in bulk ---- */

static void ask_page(struct feed *f);

/* Between two passes. It grows only while many thousand topics change all the time: telling them each second would
 * slow down the leader. One long pass, such as the first with a new leader, does not count. */
static uint32_t pause_ms(const struct feed *f, uint32_t least_ms)
{
    uint32_t pages = MIN(f->pages[0], f->pages[1]);
    return MAX(least_ms, MIN(pages * MS_PER_PAGE, PAUSE_MAX_MS));
}

static const char *on_page(void *feed, const struct remoting_cmd *answer)
{
    struct feed *f = feed;
    if (answer->code == RC_NOT_SUPPORTED) {
        go_row_by_row(f);
        return NULL;
    }
    if (answer->code != RC_SUCCESS)
        return answer->code == RC_SERVICE_NOT_AVAILABLE ? "noLeader" : "malformed";
    f->pages[0]++;
    const char *why = take_page(f, answer->body);
    if (!why && f->cursor.pages > 0)
        ask_page(f);
    return why;
}

static void ask_page(struct feed *f)
{
    struct remoting_out q = request_with(STATS_CHANGES, "cursor", str_of(f->cursor.text));
    remoting_put_i64(&q, "maxBytes", PAGE_BYTES);
    poll_ask(&f->poll, &q, TIMEOUT_MS, on_page, f);
}

static void begin_pass(struct feed *f, bool anew)
{
    if (anew) {
        f->cursor = (struct change_cursor){0};
        f->anew_ms = clock_mono_ms();
    }
    f->pages[1] = f->pages[0];
    f->pages[0] = 0;
    ask_page(f);
}

static void ask_if_due(struct feed *f, const struct route_broker *leader)
{
    uint64_t now_ms = clock_mono_ms();
    uint32_t every_ms = f->all->wanted_ms + WANTED_FOR_MS > now_ms ? WATCHED_EVERY_MS : ALONE_EVERY_MS;
    /* A page ends behind a whole topic, so it may be much longer than was asked for. */
    uint64_t page_max_bytes = 4 * PAGE_BYTES + f->all->census->max_bytes / f->all->count;
    bool moved = poll_aim(&f->poll, f->all->loop, leader->replicas[0].address, page_max_bytes);
    if (f->round) {
        if (now_ms - f->round->begun_ms >= every_ms + f->poll.took_ms)
            begin_round(f, leader);
    } else if (poll_is_due(&f->poll, pause_ms(f, every_ms))) {
        begin_pass(f,
                   moved || f->poll.why || (f->source.incomplete && now_ms - f->anew_ms >= REFILL_EVERY_MS));
    }
}

void feed_tick(struct feed *f, const struct route_broker *leader, const char *why)
{
    const char *trouble = why ? why : f->poll.why;
    if (trouble && (f->source.why || clock_mono_ms() - f->complete_ms > f->all->stale_ms))
        f->source.why = trouble;
    if (f->on_thread)
        return;
    if (why)
        stop_row_by_row(f); /* what comes back may be another program */
    else
        ask_if_due(f, leader);
}

void feed_init(struct feed *f, struct feeds *all, const char *name)
{
    *f = (struct feed){.source = {.name = name, .why = "notAsked"}, .all = all};
    all->count++;
}

void feed_release(struct feed *f)
{
    poll_release(&f->poll);
    stop_row_by_row(f);
    census_forget(f->all->census, &f->source);
    f->all->count--;
}
