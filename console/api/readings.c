/* readings.c - see readings.h. */
#include "console/api/readings.h"

#include "common/base/mem.h"
#include "console/api/known.h"

/* An answer that is live has at most 2 MiB (http/streams.c). A queue takes up to 3,700 bytes, if the names of its
 * client and broker are the longest, and JSON spells each of their bytes with six. */
#define QUEUES_IN_ANSWER_MAX 512u
/* A browser draws every queue anew each second, so pages are short: one reading gets 96 queues, two get 48 each, six
 * or more get 16 each. */
#define QUEUES_SHARED      96u
#define QUEUES_IN_PAGE_MIN 16u

/* Which queues of its readings an answer has. A queue's position counts through all brokers of its topic, from 0. */
struct paging {
    int64_t position; /* the page with this queue, or else the last one */
    int64_t size;
    uint32_t room; /* what is left of QUEUES_IN_ANSWER_MAX */
};

static void write_place(struct jw *w, const struct reading *r, const struct share *share, uint32_t id)
{
    bool told = !share_why(share), keeps_own = r->group->broadcasting;
    struct bookmark bookmark =
        told ? census_bookmark(share, keeps_own ? NULL : census_reader(r, share), id) : (struct bookmark){0};
    const struct place *p = &bookmark.place;
    enum lag_state state =
        keeps_own ? LAG_FINE : place_verdict(p, share_now_ms(share), &share->source->patience).state;
    jw_object(w);
    put_text(w, "broker", share->source->name);
    put_whole(w, "queueId", id);
    put_text(w, "state", told ? lag_state_name(state) : "unknown");
    put_text(w, "why", !told || p->known ? share_why(share) : keeps_own ? "broadcasting" : "neverCommitted");
    put_text(w, "client", bookmark.client);
    put_whole(w, "minOffset", figure_if(told, p->begin));
    put_whole(w, "brokerOffset", figure_if(told, p->end));
    put_whole(w, "consumerOffset", figure_if(p->known, p->offset));
    bool is_lite = p->pop == PLACE_POP_LITE;
    put_whole(w, "oldestOffset", figure_if(p->known && !is_lite, place_stalled_offset(p)));
    put_whole(w, "oldestPosition", figure_if(is_lite && p->unfinished, p->unfinished_position));
    put_whole(w, "diff", figure_if(p->known, place_lag(p)));
    put_whole(w, "lastTimestamp", figure_time(p->consumed_ms));
    put_whole(w, "ready", figure_if(p->known, place_lag(p) - p->in_flight));
    put_whole(w, "inFlight", figure_if(p->known, p->in_flight));
    jw_put_bool(w, "pop", p->pop != 0);
    put_whole(w, "retried", figure_if(p->pop, p->retried));
    put_whole(w, "maxAttempt", figure_if(p->pop, p->max_attempt));
    put_whole(w, "lagMillis", p->known ? share_age_ms(share, p->oldest_ms) : UNKNOWN);
    put_whole(w, "stillSince", figure_time(p->still_ms));
    put_whole(w, "lastPullAt", figure_time(p->pulled_ms));
    jw_end_object(w);
}

static void put_progress(struct jw *w, const struct summary *s)
{
    put_text(w, "topic", s->worst ? s->worst->topic->name : NULL);
    put_text(w, "state", summary_state(s));
    put_whole(w, "lag", s->lag);
    put_fraction(w, "inRate", s->in_rate);
    put_fraction(w, "outRate", s->out_rate);
    put_whole(w, "doneInMillis", summary_done_in_ms(s));
}

void readings_put_diagnosis(struct jw *w, const struct reading *r)
{
    struct summary s = r ? summary_of_reading(r) : (struct summary){.known = true};
    struct advice advice = summary_advice(&s);
    uint32_t clients = r ? r->group->members : 0;
    jw_put_object(w, "diagnosis");
    put_progress(w, &s);
    put_text(w, "cause", advice.cause);
    jw_put_array(w, "cures");
    for (uint32_t i = 0; advice.cures[i]; i++)
        jw_cstr(w, advice.cures[i]);
    jw_end_array(w);
    put_whole(w, "since", figure_time(s.verdict.since_ms));
    put_whole(w, "queues", s.queues);
    put_whole(w, "clients", clients);
    bool has_idle = clients > s.queues && !r->group->broadcasting && !s.pop;
    put_whole(w, "idleClients", has_idle ? clients - s.queues : 0);
    put_whole(w, "lostMessages", s.lost);
    if (put_unless_null(w, "queue", r && s.worst_share))
        write_place(w, r, s.worst_share, s.worst_queue);
    jw_end_object(w);
}

static double worst_position(const struct summary *s)
{
    if (!s->worst_share)
        return UNKNOWN;
    uint32_t position = s->worst_queue;
    for (const struct share *share = s->worst->topic->shares; share != s->worst_share; share = share->next)
        position += share->queue_count;
    return position;
}

static void put_queues(struct jw *w, const struct summary *s, struct paging *paging)
{
    int64_t last = s->queues > 0 ? s->queues - 1 : 0, row = 0;
    int64_t position = paging->position < last ? paging->position : last;
    struct window page = {position - position % paging->size, paging->size};
    jw_put_i64(w, "queuesAfter", page.after);
    put_whole(w, "worstQueueAt", worst_position(s));
    jw_put_array(w, "queues");
    for (const struct share *share = s->worst->topic->shares; share; share = share->next)
        for (uint32_t id = 0; id < share->queue_count && paging->room > 0; id++)
            if (window_has(page, row++)) {
                write_place(w, s->worst, share, id);
                paging->room--;
            }
    jw_end_array(w);
}

static void write_reading(struct jw *w, const struct summary *s, struct paging *paging)
{
    const struct reading *r = s->worst;
    jw_object(w);
    jw_put_cstr(w, "group", r->group->name);
    put_progress(w, s);
    put_text(w, "why", s->why);
    put_whole(w, "asOf", known_as_of(s));
    put_whole(w, "lagMillis", s->lag_ms);
    put_whole(w, "lastTimestamp", s->consumed_ms);
    readings_put_diagnosis(w, r);
    put_queues(w, s, paging);
    jw_end_object(w);
}

/* Not by lag: each reading is a large table on its page, and healthy ones would change places every second. */
static int by_state_and_name(const void *a, const void *b)
{
    const struct summary *x = a, *y = b;
    int order = (int)y->verdict.state - (int)x->verdict.state;
    order = order != 0 ? order : strcmp(x->worst->group->name, y->worst->group->name);
    return order != 0 ? order : strcmp(x->worst->topic->name, y->worst->topic->name);
}

static int64_t page_size(struct window window, int64_t readings)
{
    int64_t shown = readings - window.after < window.limit ? readings - window.after : window.limit;
    int64_t size = shown > 0 ? QUEUES_SHARED / shown : 0;
    return size > QUEUES_IN_PAGE_MIN ? size : QUEUES_IN_PAGE_MIN;
}

static void reply_readings(struct api_request *rq, const struct reading *first, bool of_one_topic)
{
    struct window window;
    struct paging paging = {.room = QUEUES_IN_ANSWER_MAX};
    if (!known_window(rq, &window) || !request_number(rq, "queueAt", 0, INT32_MAX, &paging.position))
        return;
    struct summary *rows = NULL;
    uint32_t count = 0, cap = 0;
    for (const struct reading *r = first; r;
         r = of_one_topic ? LIST_NEXT(r, of_topic) : LIST_NEXT(r, of_group)) {
        rows = mem_grow(rows, count, &cap, sizeof *rows);
        rows[count] = summary_of_reading(r);
        count += of_one_topic || summary_is_shown(&rows[count]);
    }
    if (rows)
        qsort(rows, count, sizeof *rows, by_state_and_name);
    paging.size = page_size(window, count);
    struct jw *w = reply_json(rq);
    known_begin_rows(w, window, count);
    for (int64_t i = window.after; i < count && window_has(window, i); i++)
        write_reading(w, &rows[i], &paging);
    known_end_rows(w, known_mirror(rq));
    free(rows);
}

void readings_of_topic(struct api_request *rq)
{
    const struct census_topic *t = known_topic(rq);
    if (t)
        reply_readings(rq, LIST_FIRST(&t->readings), true);
}

void readings_of_group(struct api_request *rq)
{
    const struct census_group *g = known_group(rq);
    if (g)
        reply_readings(rq, LIST_FIRST(&g->readings), false);
}
