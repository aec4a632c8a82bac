/* notify.c - see notify.h. Each problem has a notice, which stays after its end until that was told. */
#include "console/notify.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "console/child.h"

#define NAMED_MAX         100u         /* problems in one run; further ones are only counted */
#define UNTOLD_ENDS_MAX   5000u        /* further problems end without a word */
#define PROBLEM_MAX_BYTES (32u * 1024) /* of JSON, if every character of its names is escaped */

enum news { NO_NEWS, BEGAN, LASTS, OVER };

struct notice {
    const struct problem *problem; /* NULL: it is over ... */
    struct buf *last;              /* ... and this was its JSON */
    uint64_t told_ms;              /* loop time; 0: never */
    bool was_news;                 /* in any run, if only in one that failed */
    enum news telling;             /* by the command that runs */
    UT_hash_handle hh;
    char id[];
};

struct notify {
    struct loop *loop;
    const struct settings *settings;
    struct problems *problems;
    struct notice *notices;
    uint32_t untold_ends;
    struct timer gathered; /* runs while there are notices and no command does */
    struct child child;
};

/* ---- what happens ---- */

static void drop_end(struct notify *n, struct notice *notice)
{
    n->untold_ends -= notice->last != NULL;
    buf_unref(notice->last);
    notice->last = NULL;
}

static void forget(struct notify *n, struct notice *notice)
{
    drop_end(n, notice);
    HASH_DEL(n->notices, notice);
    free(notice);
}

static void gather(struct notify *n)
{
    timer_start(&n->gathered, (uint32_t)n->settings->notify_gather_ms);
}

static struct notice *notice_of(struct notify *n, const char *id)
{
    struct notice *notice;
    size_t len = strlen(id);
    HASH_FIND(hh, n->notices, id, len, notice);
    if (notice)
        return notice;
    if (!n->notices && n->child.pid == 0)
        gather(n);
    notice = mem_new(1, sizeof *notice + len);
    memcpy(notice->id, id, len);
    HASH_ADD_KEYPTR(hh, n->notices, notice->id, len, notice);
    return notice;
}

static void note_end(struct notify *n, struct notice *notice, const struct problem *p)
{
    struct bld json = bld_of(PROBLEM_MAX_BYTES);
    struct jw w = jw_of(&json);
    problems_write(n->problems, p, &w);
    ENSURE(!json.full);
    notice->problem = NULL;
    notice->last = bld_take(&json);
    n->untold_ends++;
}

static void on_problem(void *arg, const struct problem *p, bool began)
{
    struct notify *n = arg;
    struct notice *notice = notice_of(n, p->id);
    if (began) { /* an end that was not yet reported is dropped: the problem goes on */
        drop_end(n, notice);
        notice->problem = p;
    } else if (notice->was_news && n->untold_ends < UNTOLD_ENDS_MAX) {
        note_end(n, notice, p);
    } else {
        forget(n, notice);
    }
}

/* ---- telling ---- */

static enum news news_of(const struct notify *n, const struct notice *notice)
{
    if (!notice->problem)
        return OVER;
    if (problems_is_silenced(n->problems, notice->problem))
        return NO_NEWS;
    if (notice->told_ms == 0)
        return BEGAN;
    return loop_now_ms(n->loop) - notice->told_ms >= (uint64_t)n->settings->notify_repeat_ms ? LASTS
                                                                                             : NO_NEWS;
}

/* New problems come first, and among them the critical ones: the end of a long list is cut off. */
static uint32_t rank_of(const struct notice *notice)
{
    return 2 * notice->telling + (notice->problem && !notice->problem->is.critical);
}

static void write_notice(const struct notify *n, const struct notice *notice, struct jw *w)
{
    static const char *const words[] = {[BEGAN] = "began", [LASTS] = "lasts", [OVER] = "over"};
    jw_object(w);
    jw_put_cstr(w, "news", words[notice->telling]);
    jw_key(w, "problem");
    if (notice->problem)
        problems_write(n->problems, notice->problem, w);
    else
        jw_raw(w, buf_str(notice->last));
    jw_end_object(w);
}

static struct buf *write_news(const struct notify *n, uint32_t count)
{
    struct bld json = bld_of((NAMED_MAX + 1) * PROBLEM_MAX_BYTES);
    struct jw w = jw_of(&json);
    uint32_t named = 0;
    jw_object(&w);
    jw_put_cstr(&w, "console", n->settings->notify_url ? n->settings->notify_url : "");
    jw_put_u64(&w, "time", clock_wall_ms());
    jw_put_array(&w, "events");
    for (uint32_t rank = 2 * BEGAN; rank <= 2 * OVER; rank++) {
        for (const struct notice *notice = n->notices; notice && named < NAMED_MAX;
             notice = notice->hh.next) {
            if (rank_of(notice) == rank) {
                write_notice(n, notice, &w);
                named++;
            }
        }
    }
    jw_end_array(&w);
    jw_put_u64(&w, "more", count - named);
    jw_end_object(&w);
    bld_str(&json, STR("\n"));
    ENSURE(!json.full);
    return bld_take(&json);
}

static void on_gathered(void *arg)
{
    struct notify *n = arg;
    uint32_t count = 0;
    for (struct notice *notice = n->notices; notice; notice = notice->hh.next) {
        notice->telling = news_of(n, notice);
        notice->was_news |= notice->telling != NO_NEWS;
        count += notice->telling != NO_NEWS;
    }
    if (count > 0) {
        struct buf *json = write_news(n, count);
        child_run(&n->child, n->settings->notify_command, buf_str(json),
                  (uint64_t)n->settings->notify_timeout_ms);
        buf_unref(json);
    } else if (n->notices) {
        gather(n);
    }
}

static void on_command_done(void *arg, const char *failure)
{
    struct notify *n = arg;
    if (failure)
        LOG_WARN("notifyCommand has failed and will be run again", "why=\"%s\"", failure);
    struct notice *notice, *next;
    HASH_ITER(hh, n->notices, notice, next) {
        enum news told = failure ? NO_NEWS : notice->telling;
        notice->telling = NO_NEWS;
        if (told == OVER && !notice->problem)
            forget(n, notice);
        else if (told == OVER) /* and it has come back meanwhile */
            notice->told_ms = 0;
        else if (told != NO_NEWS)
            notice->told_ms = loop_now_ms(n->loop);
    }
    if (n->notices)
        gather(n);
}

/* ---- life ---- */

struct notify *notify_new(struct loop *loop, const struct settings *settings, struct problems *problems)
{
    if (!settings->notify_command)
        return NULL;
    struct notify *n = mem_new(1, sizeof *n);
    *n = (struct notify){.loop = loop, .settings = settings, .problems = problems};
    timer_init(&n->gathered, loop, on_gathered, n);
    child_init(&n->child, loop, on_command_done, n);
    problems->hook = on_problem;
    problems->hook_arg = n;
    return n;
}

void notify_free(struct notify *n)
{
    if (!n)
        return;
    n->problems->hook = NULL;
    child_release(&n->child);
    timer_release(&n->gathered);
    while (n->notices)
        forget(n, n->notices);
    free(n);
}
