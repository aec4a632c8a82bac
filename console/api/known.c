/* known.c - see known.h. */
#include "console/api/known.h"

#include "common/clock.h"
#include "common/mem.h"
#include "common/release.h"
#include "console/console.h"

#define FRESH_MS     10000
#define ROWS_DEFAULT 200
#define ROWS_MAX     1000

#define FANOUT_MAX_BYTES (2u << 20) /* of all its answers: some 15,000 clients */
#define NODE_MIN_BYTES   5u         /* on average, in an honest answer */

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

static void write_missing(struct jw *w, const char *broker, const char *why, uint64_t since_ms)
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
    put_array(w, "missing");
    for (uint32_t i = 0; i < m->fleet.broker_count; i++) {
        const struct feed *f = &m->fleet.brokers[i]->feed;
        write_missing(w, f->source.name, !f->source.why && f->source.incomplete ? "tooLarge" : f->source.why,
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
    put_array(w, "rows");
}

void known_end_rows(struct jw *w, const struct mirror *m)
{
    jw_end_array(w);
    known_put_missing(w, m);
    jw_end_object(w);
}

/* ---- fan-outs ---- */

struct fanout *fanout_new(const struct mirror *m, const struct census_topic *t)
{
    struct fanout *e = mem_new(1, sizeof *e + m->fleet.broker_count * sizeof e->targets[0]);
    for (uint32_t i = 0; i < m->fleet.broker_count; i++) {
        const struct broker *b = m->fleet.brokers[i];
        if (t && !census_share(t, &b->feed.source))
            continue;
        broker_route(b, &e->targets[e->count].broker);
        e->targets[e->count++].why = broker_why(b);
    }
    return e;
}

void fanout_free(void *fanout)
{
    struct fanout *e = fanout;
    for (uint32_t i = 0; i < e->count; i++)
        json_free(e->targets[i].answer);
    free(e);
}

void fanout_ask(struct fanout *e, const struct api_request *rq, struct remoting_out *q)
{
    size_t bytes_left = FANOUT_MAX_BYTES;
    for (struct target *s = e->targets; s < e->targets + e->count; s++) {
        if (s->why)
            continue;
        struct answer answer = {0};
        struct err err;
        int rc = site_ask_group(request_site(rq), &s->broker, q, STR(""), &answer, &err);
        struct str body = answer_body(&answer);
        if (rc == 0 && body.len > bytes_left)
            s->why = "tooLarge";
        else if (rc == 0 && json_parse(body, (uint32_t)body.len / NODE_MIN_BYTES + 16, &s->answer, &err) == 0)
            bytes_left -= body.len;
        else if (rc != ERR_NOT_FOUND && rc != ERR_NO_ROUTE)
            s->why = rc == ERR_TIMEOUT ? "silent" : rc == ERR_CLOSED ? "unreachable" : "malformed";
        answer_release(&answer);
    }
}

void fanout_end_rows(struct jw *w, const struct fanout *e)
{
    jw_end_array(w);
    put_array(w, "missing");
    for (uint32_t i = 0; i < e->count; i++)
        write_missing(w, e->targets[i].broker.name, e->targets[i].why, 0);
    jw_end_array(w);
    jw_end_object(w);
}

void fanout_put_client(struct jw *w, const struct json *client, struct str address)
{
    char version[RELEASE_NAME_SIZE];
    jw_put_str(w, "id", json_get_str(client, "clientId"));
    jw_put_str(w, "address", address);
    jw_put_str(w, "language", json_get_str(client, "language"));
    jw_put_cstr(w, "version", release_name(json_get_i64(client, "version", 0), version));
}
