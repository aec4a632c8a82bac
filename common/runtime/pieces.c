#include "common/runtime/pieces.h"

#include <stddef.h>
#include <sys/param.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table.h"

/* The works of one client. */
struct share {
    uint64_t client;
    const struct piecework *first; /* the one in the rotation; NULL while its piece is done */
    TAILQ_HEAD(, piecework) behind;
    UT_hash_handle hh;
};

static struct share *share_for(struct pieces *p, const struct piecework *w)
{
    struct share *s;
    HASH_FIND(hh, p->shares, &w->client, sizeof w->client, s);
    if (s)
        return s;
    s = mem_new(1, sizeof *s);
    *s = (struct share){.client = w->client, .first = w};
    TAILQ_INIT(&s->behind);
    HASH_ADD(hh, p->shares, client, sizeof s->client, s);
    return s;
}

static void line_up(struct pieces *p, struct piecework *w)
{
    w->share = w->client ? share_for(p, w) : NULL;
    w->waits = true;
    if (w->share && w->share->first != w)
        TAILQ_INSERT_TAIL(&w->share->behind, w, link);
    else
        TAILQ_INSERT_TAIL(&p->waiting, w, link);
}

/* The client's first work has left the rotation: its next one goes to the end of it. */
static void move_up(struct pieces *p, struct share *s)
{
    struct piecework *w = TAILQ_FIRST(&s->behind);
    if (!w) {
        HASH_DEL(p->shares, s);
        free(s);
        return;
    }
    TAILQ_REMOVE(&s->behind, w, link);
    TAILQ_INSERT_TAIL(&p->waiting, w, link);
    s->first = w;
}

static void run_piece(struct pieces *p, struct piecework *w)
{
    struct share *s = w->share;
    TAILQ_REMOVE(&p->waiting, w, link);
    w->waits = false;
    if (s)
        s->first = NULL;
    if (w->next(w->arg))
        line_up(p, w);
    if (s)
        move_up(p, s);
}

/* What this turn has left for pieces. */
static uint64_t left_us(struct pieces *p)
{
    uint64_t now_ms = loop_now_ms(p->loop);
    if (p->turn_ms != now_ms) {
        p->turn_ms = now_ms;
        p->spent_us = 0;
    }
    return PIECES_TURN_US - MIN(p->spent_us + p->cut_us, PIECES_TURN_US);
}

static void run(struct pieces *p)
{
    uint64_t begun_us = clock_mono_us(), now_us = begun_us, until_us = begun_us + left_us(p);
    struct piecework *w;
    p->running = true;
    while (now_us < until_us && (w = TAILQ_FIRST(&p->waiting))) {
        run_piece(p, w);
        now_us = clock_mono_us();
    }
    p->running = false;
    p->spent_us += now_us - begun_us;
    if (now_us > begun_us)
        p->paused_us = now_us;
    if (TAILQ_EMPTY(&p->waiting))
        p->cut_us = 0;
    else
        timer_start(&p->again, 0);
}

static void on_again(void *arg)
{
    struct pieces *p = arg;
    p->cut_us = PIECES_TURN_US - MIN(MAX(clock_mono_us() - p->paused_us, PIECES_TURN_MIN_US), PIECES_TURN_US);
    p->turn_ms = 0; /* a new turn, even if it began in the same millisecond */
    run(p);
}

void pieces_start(struct pieces *p, struct piecework *w)
{
    ENSURE(!w->waits);
    line_up(p, w);
    if (!p->running)
        run(p);
}

void pieces_stop(struct pieces *p, struct piecework *w)
{
    if (!w->waits)
        return;
    w->waits = false;
    if (w->share && w->share->first != w) {
        TAILQ_REMOVE(&w->share->behind, w, link);
        return;
    }
    TAILQ_REMOVE(&p->waiting, w, link);
    if (w->share)
        move_up(p, w->share);
}

void pieces_init(struct pieces *p, struct loop *loop)
{
    *p = (struct pieces){.loop = loop};
    TAILQ_INIT(&p->waiting);
    timer_init(&p->again, loop, on_again, p);
}

void pieces_release(struct pieces *p)
{
    struct piecework *w;
    while ((w = TAILQ_FIRST(&p->waiting))) {
        pieces_stop(p, w);
        if (w->drop)
            w->drop(w->arg);
    }
    timer_release(&p->again);
}
