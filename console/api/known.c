/* known.c - see known.h. */
#include "console/api/known.h"

#include "common/base/clock.h"
#include "console/console.h"

#define FRESH_MS     10000
#define ROWS_DEFAULT 200
#define ROWS_MAX     1000

struct mirror *known_mirror(const struct api_request *rq)
{
    rq->console->mirror->fleet.feeds.wanted_ms = clock_mono_ms();
    return rq->console->mirror;
}

void known_want_topic(struct census_topic *t)
{
    t->wanted_ms = clock_mono_ms();
}

void known_want_group(const struct census_group *g)
{
    for (const struct reading *r = LIST_FIRST(&g->readings); r; r = LIST_NEXT(r, of_group))
        known_want_topic(r->topic);
}

static void reply_absent(struct api_request *rq, const char *what)
{
    reply_problem(rq, 404, "notFound", "no %s named %s is known", what, rq->part[0]);
}

struct census_topic *known_topic(struct api_request *rq)
{
    struct census_topic *t = census_topic(&known_mirror(rq)->census, str_of(rq->part[0]));
    if (t)
        known_want_topic(t);
    else
        reply_absent(rq, "topic");
    return t;
}

struct census_group *known_group(struct api_request *rq)
{
    struct census_group *g = census_group(&known_mirror(rq)->census, str_of(rq->part[0]));
    if (g)
        known_want_group(g);
    else
        reply_absent(rq, "consumer group");
    return g;
}

const struct broker *known_broker(struct api_request *rq)
{
    const struct broker *b = fleet_broker(&known_mirror(rq)->fleet, rq->part[0]);
    if (!b)
        reply_absent(rq, "broker group");
    return b;
}

void known_write_missing(struct jw *w, const char *broker, const char *why, uint64_t since_ms)
{
    if (!why)
        return;
    jw_object(w);
    put_text(w, "broker", broker);
    put_text(w, "why", why);
    put_whole(w, "since", figure_time(since_ms));
    jw_end_object(w);
}

void known_put_missing(struct jw *w, const struct mirror *m)
{
    jw_put_array(w, "missing");
    for (uint32_t i = 0; i < m->fleet.broker_count; i++) {
        const struct feed *f = &m->fleet.brokers[i]->feed;
        known_write_missing(w, f->source.name,
                            !f->source.why && f->source.incomplete ? "tooLarge" : f->source.why,
                            f->poll.answered_ms);
    }
    jw_end_array(w);
}

double known_as_of(const struct summary *s)
{
    return s->as_of_ms + FRESH_MS < (double)clock_wall_ms() ? s->as_of_ms : UNKNOWN;
}

/* ---- lists ---- */

bool known_window(struct api_request *rq, struct window *out)
{
    *out = (struct window){0, ROWS_DEFAULT};
    return request_number(rq, "after", 0, INT32_MAX, &out->after) &&
           request_number(rq, "limit", 0, ROWS_MAX, &out->limit);
}

bool window_has(struct window window, int64_t row)
{
    return row >= window.after && row < window.after + window.limit;
}

void known_begin_rows(struct jw *w, struct window window, int64_t total)
{
    jw_object(w);
    jw_put_i64(w, "total", total);
    jw_put_i64(w, "after", window.after);
    jw_put_array(w, "rows");
}

void known_end_rows(struct jw *w, const struct mirror *m)
{
    jw_end_array(w);
    known_put_missing(w, m);
    jw_end_object(w);
}
