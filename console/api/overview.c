/* overview.c - see overview.h. */
#include "console/api/overview.h"

#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "console/api/cluster.h"
#include "console/api/known.h"
#include "console/cache/curves.h"

#define PROBLEMS_SHOWN  100
#define FAILOVERS_SHOWN 20u
#define SILENCE_MAX_MS  (30 * 86400000ll)

struct problem_counts {
    uint32_t all, loud;
};

static struct problem_counts put_problems(struct jw *w, const char *key, const struct problems *all,
                                          struct window window)
{
    struct problem_counts counts = {0};
    const struct problem **rows = problems_sorted(all, &counts.all);
    jw_put_array(w, key);
    for (uint32_t i = 0; i < counts.all; i++) {
        counts.loud += !problems_is_silenced(all, rows[i]);
        if (window_has(window, i))
            problems_write(all, rows[i], w);
    }
    jw_end_array(w);
    free(rows);
    return counts;
}

void overview_write(struct api_request *rq, struct jw *w)
{
    const struct mirror *m = known_mirror(rq);
    struct totals totals = curves_totals(&m->fleet, &m->census);
    uint32_t topics = 0;
    for (const struct census_topic *t = m->census.topics; t; t = t->hh.next)
        topics += t->type < TYPE_RETRY;
    bool row_by_row = false;
    for (uint32_t i = 0; i < m->fleet.broker_count; i++)
        row_by_row |= m->fleet.brokers[i]->feed.source.row_by_row;
    jw_object(w);
    put_fraction(w, "inRate", totals.in_rate);
    put_fraction(w, "outRate", totals.out_rate);
    put_whole(w, "lag", totals.lag);
    put_fraction(w, "sendP99Millis", totals.send_p99_ms);
    put_whole(w, "topics", topics);
    put_whole(w, "groups", HASH_COUNT(m->census.groups));
    put_whole(w, "brokers", m->fleet.broker_count);
    put_whole(w, "replicas", totals.replicas);
    put_whole(w, "replicasUp", totals.replicas_up);
    struct problem_counts counts =
        put_problems(w, "problems", &m->problems, (struct window){0, PROBLEMS_SHOWN});
    put_whole(w, "problemCount", counts.loud);
    cluster_put_terms(rq, w, "failovers", (struct which_terms){true, 0, FIGURE_MAX, FAILOVERS_SHOWN});
    jw_put_bool(w, "noNameserver", fleet_has_no_nameserver(&m->fleet));
    jw_put_bool(w, "rowByRow", row_by_row);
    known_put_missing(w, m);
    jw_end_object(w);
}

void overview_get(struct api_request *rq)
{
    overview_write(rq, reply_json(rq));
}

void overview_problems(struct api_request *rq)
{
    struct window window;
    if (!known_window(rq, &window))
        return;
    struct jw *w = reply_json(rq);
    jw_object(w);
    struct problem_counts counts = put_problems(w, "rows", &known_mirror(rq)->problems, window);
    put_whole(w, "total", counts.all);
    jw_end_object(w);
}

struct silencing {
    uint64_t until_ms;
    struct silence_draft *draft;
};

static void free_silencing(void *carried)
{
    struct silencing *s = carried;
    free(s->draft);
    free(s);
}

void overview_silence(struct api_request *rq)
{
    struct str id = json_get_str(rq->body, "id");
    int64_t ms = json_get_i64(rq->body, "millis", -1);
    if (id.len == 0 || ms < 0 || ms > SILENCE_MAX_MS) {
        reply_problem(rq, 400, "invalid", "wanted are the id of a problem, and millis from 0 to %lld",
                      SILENCE_MAX_MS);
        return;
    }
    uint64_t until_ms = ms > 0 ? clock_wall_ms() + (uint64_t)ms : 0;
    struct err err;
    struct mirror *m = known_mirror(rq);
    if (problems_silence(&m->problems, id, until_ms, rq->user, &err) != 0) {
        reply_error(rq, &err);
        return;
    }
    LOG_INFO("problem silenced", "id=%.*s user=%s ms=%lld", (int)id.len, id.p, rq->user, (long long)ms);
    struct silencing s = {until_ms, silence_file_draft(m->silence_file, &m->problems)};
    rq->carried = mem_copy(&s, sizeof s);
    rq->release = free_silencing;
}

/* The silence holds even if this fails: a full disk is just when somebody needs one. */
void overview_keep_silences(struct api_request *rq)
{
    const struct silencing *s = rq->carried;
    struct err err;
    if (silence_file_write(s->draft, &err) != 0)
        LOG_WARN("silences will not outlast a restart", "why=\"%s\"", err.text);
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_put_str(w, "id", json_get_str(rq->body, "id"));
    put_whole(w, "until", figure_time(s->until_ms));
    jw_end_object(w);
}
