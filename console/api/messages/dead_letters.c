/* dead_letters.c - see dead_letters.h. Doubles are figures (admin/figure.h). */
#include "console/api/messages/dead_letters.h"

#include "admin/messages/find.h"
#include "admin/messages/inquiry.h"
#include "admin/messages/resend.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "console/api/messages/messages.h"
#include "console/cache/mirror.h"
#include "console/cache/put.h"
#include "console/console.h"

#define GROUPS_MAX     50u /* of a list; each costs a few questions */
#define POINTS         40  /* of a curve; each costs one */
#define POINT_MIN_MS   1000
#define TRACES_READ    8u    /* the newest trace messages about a dead letter */
#define TRACE_SLACK_MS 60000 /* by which a consumer's clock may be ahead of the broker's */

struct tally {
    char group[SITE_TOPIC_MAX];
    double count, unsent, first_ms, last_ms;
    bool partial; /* a broker group that has some of them is missing */
};

/* ---- the numbers of one group ---- */

static int ask_first_time(const struct letters *l, const struct scan_queue *q, struct tally *t,
                          struct err *err)
{
    struct remoting_out request;
    struct answer answer;
    wire_about_queue(&request, GET_EARLIEST_MSG_STORETIME, NULL, l->topic, q->id);
    int rc = site_ask_group(l->scan.site, q->broker, &request, STR(""), &answer, err);
    if (rc != 0)
        return rc;
    int64_t first_ms = answer_i64(&answer, "timestamp", 0);
    if (first_ms > 0 && first_ms <= q->newest_ms)
        t->first_ms = figure_min(t->first_ms, (double)first_ms);
    answer_release(&answer);
    return 0;
}

static void add_up(struct letters *l, struct tally *t)
{
    t->count = t->unsent = l->scan.count == 0 && l->scan.missing.count > 0 ? NAN : 0;
    t->first_ms = t->last_ms = NAN;
    for (uint32_t i = 0; i < l->scan.count; i++) {
        struct scan_queue *q = &l->scan.queues[i];
        struct err why;
        if (q->min == q->max)
            continue;
        int64_t waiting;
        if (letters_count_waiting(l, q, &waiting, &why) != 0 || ask_first_time(l, q, t, &why) != 0)
            missing_add(&l->scan.missing, q->broker->name, &why);
        t->count += (double)(q->max - q->min);
        t->unsent += (double)waiting;
        if (q->newest_ms <= TRACE_NUMBER_MAX)
            t->last_ms = figure_max(t->last_ms, (double)q->newest_ms);
    }
    t->partial = l->scan.missing.count > 0;
}

static void put_tally(struct jw *w, const struct tally *t)
{
    jw_put_cstr(w, "group", t->group);
    put_whole(w, "count", t->count);
    put_whole(w, "unsent", t->unsent);
    put_whole(w, "firstAt", t->first_ms);
    put_whole(w, "lastAt", t->last_ms);
    put_text(w, "why", t->partial ? "partial" : NULL);
}

/* ---- all groups ---- */

struct choice {
    struct tally rows[GROUPS_MAX + 1]; /* those with the newest dead letters first */
    uint32_t count, total;
    struct missing missing;
};

static void consider(struct choice *c, const struct census_topic *topic, const char *group)
{
    struct tally t = {.unsent = NAN, .first_ms = NAN};
    (void)str_copy(str_of(group), t.group, sizeof t.group);
    for (const struct share *s = topic->shares; s; s = s->next) {
        t.partial |= s->source->why != NULL;
        for (uint32_t i = 0; s->queues && i < s->queue_count; i++) {
            t.count += (double)(s->queues[i].max - s->queues[i].min);
            t.last_ms = figure_max(t.last_ms, (double)s->queues[i].newest_ms);
        }
    }
    if (t.count == 0)
        return;
    uint32_t at = c->count;
    for (; at > 0 && c->rows[at - 1].last_ms < t.last_ms; at--)
        c->rows[at] = c->rows[at - 1];
    c->rows[at] = t;
    c->count += c->count < GROUPS_MAX;
    c->total++;
}

void dead_letters_choose(struct api_request *rq)
{
    struct choice *c = rq->carried = mem_new(1, sizeof *c);
    struct mirror *mirror = rq->console->mirror;
    const char *wanted = request_text(rq, "q", "");
    uint64_t now_ms = mirror->fleet.feeds.wanted_ms = clock_mono_ms();
    for (struct census_topic *t = mirror->census.topics; t; t = t->hh.next) {
        if (!str_starts(str_of(t->name), DLQ_PREFIX) || !strcasestr(t->name + strlen(DLQ_PREFIX), wanted))
            continue;
        t->wanted_ms = now_ms;
        consider(c, t, t->name + strlen(DLQ_PREFIX));
    }
    for (uint32_t i = 0; i < mirror->fleet.broker_count; i++) {
        const struct source *s = &mirror->fleet.brokers[i]->feed.source;
        if (s->why)
            missing_add(&c->missing, s->name, &(struct err){ERR_IO, "its numbers are the last that it gave"});
    }
}

/* A broker group that does not answer the mirror is not waited for again and again. */
void dead_letters_list(struct api_request *rq)
{
    struct choice *c = rq->carried;
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_put_i64(w, "total", c->total);
    messages_put_missing(w, &c->missing);
    jw_put_array(w, "rows");
    for (struct tally *t = c->rows; t < c->rows + c->count; t++) {
        struct letters l = {0};
        struct err err;
        if (!t->partial && letters_open(&l, messages_site(rq), t->group, scan_everything(NULL), &err) == 0)
            add_up(&l, t);
        scan_close(&l.scan);
        jw_object(w);
        put_tally(w, t);
        jw_end_object(w);
    }
    jw_end_array(w);
    jw_end_object(w);
}

/* ---- one group ---- */

/* False: a problem is replied. A group without dead letters is no error. Call scan_close in any case. */
static bool open_group(struct api_request *rq, struct letters *l, struct tally *t)
{
    struct err err;
    int rc = letters_open(l, messages_site(rq), rq->part[0], scan_everything(NULL), &err);
    if (rc != 0 && rc != ERR_NOT_FOUND) {
        reply_error(rq, &err);
        return false;
    }
    missing_add_absent(&l->scan.missing, l->scan.site, l->topic);
    (void)str_copy(str_of(rq->part[0]), t->group, sizeof t->group);
    add_up(l, t);
    return true;
}

static double count_before(const struct scan *s, int64_t time_ms)
{
    double count = 0;
    for (const struct scan_queue *q = s->queues; q < s->queues + s->count; q++) {
        int64_t offset = q->max;
        struct err err;
        if (time_ms <= q->newest_ms && scan_offset_at(s, q, time_ms, &offset, &err) != 0)
            return NAN;
        count += (double)(offset - q->min);
    }
    return count;
}

/* From the store, so it reaches back to the oldest dead letter, however young the console is. */
static void put_curve(struct jw *w, const struct scan *s, const struct tally *t)
{
    int64_t end_ms = (int64_t)figure_max(t->last_ms, (double)clock_wall_ms()), step_ms = POINT_MIN_MS;
    int64_t first_ms = (int64_t)figure_min(t->first_ms, (double)end_ms);
    while (step_ms * POINTS < end_ms - first_ms)
        step_ms *= 2;
    int64_t begin_ms = (first_ms / step_ms - 1) * step_ms;
    int64_t points = t->count > 0 ? (end_ms - begin_ms) / step_ms + 2 : 0;
    jw_put_array(w, "times");
    for (int64_t i = 0; i < points; i++)
        jw_i64(w, begin_ms + i * step_ms);
    jw_end_array(w);
    jw_put_array(w, "counts");
    for (int64_t i = 0; i < points; i++)
        put_whole(w, NULL, count_before(s, begin_ms + i * step_ms));
    jw_end_array(w);
}

void dead_letters_of_group(struct api_request *rq)
{
    struct letters l;
    struct tally t;
    if (open_group(rq, &l, &t)) {
        struct jw *w = reply_json(rq);
        jw_object(w);
        put_tally(w, &t);
        put_curve(w, &l.scan, &t);
        messages_put_missing(w, &l.scan.missing);
        jw_end_object(w);
    }
    scan_close(&l.scan);
}

/* ---- its messages ---- */

struct listing {
    struct letters letters;
    struct tally tally;
    const char *trace_topic;           /* NULL once a search there has failed */
    const struct route_broker *failed; /* It could not tell a letter's state, so it is not asked again. */
};

static const struct trace_record *last_failure(const struct traces *t, const char *group, int64_t dead_ms)
{
    for (uint32_t i = t->count; i-- > 0;) {
        const struct trace_record *r = &t->records[i];
        if (r->kind == TRACE_SUB_AFTER && !r->success && str_is(r->group, group) &&
            r->time_ms - TRACE_SLACK_MS <= dead_ms)
            return r;
    }
    return NULL;
}

/* A consumer does not tell the broker why it gives a message back. Only its trace records do. */
static void put_last_error(struct listing *l, struct jw *w, const struct stored *m)
{
    char id[SITE_TOPIC_MAX];
    struct str name = message_property(m->properties, PROP_UNIQ_KEY);
    struct search s = {.topic = l->trace_topic, .key = id, .end_ms = INT64_MAX, .max = TRACES_READ};
    struct traces traces = {0};
    struct err err;
    if (s.topic && name.len > 0 && str_copy(name, id, sizeof id) &&
        inquire_traces(l->letters.scan.site, &s, &traces, &err) != 0)
        l->trace_topic = NULL;
    const struct trace_record *r = last_failure(&traces, l->tally.group, m->store_ms);
    if (put_unless_null(w, "lastError", r)) {
        jw_object(w);
        jw_put_cstr(w, "result", traces_result(r));
        jw_put_str(w, "client", r->client);
        jw_put_i64(w, "at", r->time_ms);
        jw_end_object(w);
    }
    traces_release(&traces);
    search_release(&s);
}

/* Where only a bookmark is kept, a letter beyond it was resent if the retry topic has its copy. */
static int ask_state(struct letters *l, const struct scan_queue *q, const struct stored *m,
                     struct letter_range *out, struct err *err)
{
    int rc = letters_state_at(l, q, m->queue_offset, out, err);
    if (rc != 0 || !l->uses_bookmark)
        return rc;
    struct found_copy copy = {0};
    rc = find_resent_copy(l->scan.site, q->broker, l->retries, m, &copy, err);
    if (rc == 0)
        *out = (struct letter_range){.at_ms = copy.store_ms, .state = LETTER_RESENT};
    return rc == ERR_NOT_FOUND || out->state == LETTER_RESENT ? 0 : rc;
}

static void put_fate(void *arg, struct jw *w, const char *broker, const struct stored *m)
{
    struct listing *l = arg;
    const struct scan_queue *q = scan_find(&l->letters.scan, broker, m->queue_id);
    struct letter_range range = {0};
    struct err err;
    bool is_told = q && q->broker != l->failed && ask_state(&l->letters, q, m, &range, &err) == 0;
    bool is_resent = is_told && range.state == LETTER_RESENT;
    if (q && !is_told)
        l->failed = q->broker;
    jw_put_cstr(w, "state", is_told ? letter_state_name(range.state) : "unknown");
    jw_put_bool(w, "resent", is_resent);
    jw_put_bool(w, "resentUnknown", !is_told);
    put_whole(w, "resentAt", figure_if(is_resent && range.at_ms > 0, (uint64_t)range.at_ms));
    put_last_error(l, w, m);
}

void dead_letters_messages(struct api_request *rq)
{
    struct listing l = {.trace_topic = request_text(rq, "traceTopic", TOPIC_TRACE)};
    if (open_group(rq, &l.letters, &l.tally))
        messages_reply_page(rq, l.letters.topic, put_fate, &l);
    scan_close(&l.letters.scan);
}
