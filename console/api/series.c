/* series.c - see series.h. */
#include "console/api/series.h"

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "console/api/cluster.h"
#include "console/api/known.h"
#include "console/cache/prometheus.h"
#include "console/console.h"

#define SERIES_MAX   16u
#define POINTS_MAX   1500
#define MARKS_MAX    200u
#define DEFAULT_MS   3600000
#define RANGE_MAX_MS (400 * 86400000ll)

struct chart {
    int64_t from_ms, to_ms;
    struct time_axis axis;
    uint32_t count;
    struct str names[SERIES_MAX];
    double values[SERIES_MAX][POINTS_MAX + 2]; /* figures */
};

static bool read_names(struct api_request *rq, struct chart *c)
{
    const char *list = request_text(rq, "series", "");
    for (size_t len; *list && c->count < SERIES_MAX; list += len + (list[len] == ',')) {
        len = strcspn(list, ",");
        c->names[c->count++] = (struct str){list, len};
    }
    if (c->count == 0 || *list)
        reply_problem(rq, 400, "invalid", "series: 1 to %u names are wanted, with commas", SERIES_MAX);
    return rq->status == 0;
}

static bool read_range(struct api_request *rq, struct chart *c, int64_t now_ms)
{
    int64_t fine_ms = rq->settings->history_step_ms, step_ms = 1;
    c->from_ms = -DEFAULT_MS;
    c->to_ms = now_ms;
    if (!request_number(rq, "from", -RANGE_MAX_MS, now_ms, &c->from_ms) ||
        !request_number(rq, "step", 1, RANGE_MAX_MS, &step_ms))
        return false;
    c->from_ms += c->from_ms < 0 ? now_ms : 0;
    if (!request_number(rq, "to", c->from_ms, now_ms + RANGE_MAX_MS, &c->to_ms))
        return false;
    int64_t unit_ms = now_ms - c->from_ms < FINE_POINTS * fine_ms ? fine_ms : FINE_IN_COARSE * fine_ms;
    int64_t least_ms = (c->to_ms - c->from_ms) / POINTS_MAX + 1;
    step_ms = ((step_ms > least_ms ? step_ms : least_ms) + unit_ms - 1) / unit_ms * unit_ms;
    c->axis = (struct time_axis){c->from_ms / step_ms * step_ms, step_ms,
                                 (uint32_t)(c->to_ms / step_ms - c->from_ms / step_ms + 1)};
    return true;
}

static void reply_chart(struct api_request *rq, const struct chart *c, const char *source)
{
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_put_i64(w, "step", c->axis.step_ms);
    put_text(w, "source", source);
    jw_put_array(w, "times");
    for (uint32_t k = 0; k < c->axis.points; k++)
        jw_i64(w, c->axis.first_ms + k * c->axis.step_ms);
    jw_end_array(w);
    jw_put_array(w, "series");
    for (uint32_t i = 0; i < c->count; i++) {
        jw_object(w);
        jw_put_str(w, "name", c->names[i]);
        jw_put_array(w, "values");
        for (uint32_t k = 0; k < c->axis.points; k++)
            put_fraction(w, NULL, c->values[i][k]);
        jw_end_array(w);
        jw_end_object(w);
    }
    jw_end_array(w);
    cluster_put_terms(rq, w, "marks",
                      (struct which_terms){true, (double)c->from_ms, (double)c->to_ms, MARKS_MAX});
    jw_end_object(w);
}

/* The last hour never depends on Prometheus: it is what people look at when things are broken. */
static bool needs_prometheus(const struct api_request *rq, const struct chart *c, int64_t now_ms)
{
    int64_t kept_from_ms = now_ms - POINTS_KEPT * rq->settings->history_step_ms;
    return rq->settings->prometheus_url && c->from_ms < now_ms - DEFAULT_MS &&
           (c->from_ms < kept_from_ms || c->from_ms < (int64_t)rq->console->started_wall_ms);
}

void series_from_memory(struct api_request *rq)
{
    const struct history *h = &known_mirror(rq)->history;
    struct chart *c = rq->carried = mem_new(1, sizeof *c);
    int64_t now_ms = (int64_t)clock_wall_ms();
    if (!read_names(rq, c) || !read_range(rq, c, now_ms))
        return;
    uint64_t first = (uint64_t)c->axis.first_ms / h->step_ms, each = (uint64_t)c->axis.step_ms / h->step_ms;
    for (uint32_t i = 0; i < c->count; i++) {
        const struct series *s = history_find(h, c->names[i]);
        for (uint32_t k = 0; k < c->axis.points; k++)
            c->values[i][k] = series_mean(s, first + k * each, each);
    }
    if (!needs_prometheus(rq, c, now_ms))
        reply_chart(rq, c, "memory");
}

void series_ask_prometheus(struct api_request *rq)
{
    struct chart *c = rq->carried;
    struct err err;
    for (uint32_t i = 0; i < c->count && rq->status == 0; i++)
        if (prometheus_fill(rq->settings->prometheus_url, c->names[i], c->axis, c->values[i], rq->deadline_ms,
                            &err) != 0)
            reply_error(rq, &err);
}

void series_from_prometheus(struct api_request *rq)
{
    if (rq->status == 0)
        reply_chart(rq, rq->carried, "prometheus");
}
