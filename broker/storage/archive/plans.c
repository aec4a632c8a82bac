/* plans.c - see plans.h. */
#include "broker/storage/archive/plans.h"

#include <sys/param.h>

#define INPUTS_MAX           64u
#define DROPS_MAX            4096u
#define MERGE_INPUTS_MIN     4u
#define MERGE_SEARCH_OBJECTS 512u /* at the end of a series */
#define OBJECTS_PER_RETENTION \
    8u /* An object expires as a whole, so it spans only such a part of its retention ... */
#define SPAN_MAX_MS (UINT64_C(7) * 24 * 3600000) /* ... and at most this. */

/* Returns the index behind the last object that fits. */
static uint32_t neighbours_end(const struct census *c, const struct archive_context *a,
                               const struct archive_series *series, uint32_t first, dl_pos_t end)
{
    struct archive_object *const *objects = series->objects;
    uint64_t bytes = objects[first]->size;
    uint64_t retention_ms = series->id == SERIES_COMPACTED
                                ? c->shortest_compacted_ms
                                : expiry_retention_ms(&c->expiry, (int64_t)series->id, false);
    uint64_t span_ms = MIN(retention_ms / OBJECTS_PER_RETENTION, SPAN_MAX_MS);
    uint32_t next = first + 1;
    for (; next < MIN(series->count, first + INPUTS_MAX) && !census_is_damaged(c, objects[first]); next++) {
        const struct archive_object *o = objects[next];
        bytes += o->size;
        if (o->to > end || bytes > (uint64_t)a->settings->object_bytes ||
            o->newest_ms > objects[first]->oldest_ms + span_ms || census_is_damaged(c, o) ||
            census_separates(c, objects[next - 1], o))
            break;
    }
    return next;
}

void plan_take_neighbours(const struct census *c, const struct archive_context *a,
                          const struct archive_series *series, uint32_t first, dl_pos_t end,
                          struct rows *inputs)
{
    for (uint32_t behind = neighbours_end(c, a, series, first, end); first < behind; first++)
        rows_add(inputs, series->objects[first]);
}

/* ---- deletions ---- */

static bool plan_drop(const struct census *c, const struct archive_series *series, struct rewrite *r)
{
    uint32_t end = archive_series_find(series, census_needed_from(c, series->id));
    for (uint32_t i = 0; i < MIN(end, DROPS_MAX); i++)
        rows_add(&r->inputs, series->objects[i]);
    r->kind = REWRITE_DROP;
    return end > 0;
}

static bool plan_expiry(const struct census *c, const struct state *s, struct rewrite *r)
{
    const struct live_topic *oldest = NULL;
    for (uint32_t i = 0; i < c->topics.count; i++) {
        const struct live_topic *topic = rows_at(&c->topics, i);
        if (topic->expired.to != 0 && (!oldest || topic->expired.to < oldest->expired.to))
            oldest = topic;
    }
    const struct archive_series *series = oldest ? state_archive_series(s, oldest->expired.series) : NULL;
    uint32_t index = series ? archive_series_find(series, oldest->expired.to - 1) : 0;
    if (!series || index == series->count || series->objects[index]->to != oldest->expired.to)
        return false;
    rows_add(&r->inputs, series->objects[index]);
    r->kind = REWRITE_EXPIRE;
    return true;
}

static bool plan_purge(const struct census *c, const struct archive_context *a,
                       const struct archive_series *series, struct rewrite *r)
{
    uint32_t first = archive_series_find(series, series->purge_from);
    const struct archive_object *o = first < series->count ? series->objects[first] : NULL;
    if (series->purge_from >= series->purge_to || !o || o->from >= series->purge_to || o->to > c->end)
        return false;
    plan_take_neighbours(c, a, series, first, c->end, &r->inputs);
    r->kind = census_is_damaged(c, o) ? REWRITE_SKIP : REWRITE_PURGE;
    r->purged_from = series->purge_from;
    return true;
}

bool plan_deletion(const struct census *c, const struct archive_context *a, struct rewrite *r)
{
    const struct archive_series *all = state_archive(a->f->state)->series;
    for (const struct archive_series *series = all; series; series = series->hh.next)
        if (series->id != SERIES_CARRIED && plan_drop(c, series, r))
            return true;
    if (plan_expiry(c, a->f->state, r))
        return true;
    for (const struct archive_series *series = all; series; series = series->hh.next)
        if (series->id != SERIES_CARRIED && plan_purge(c, a, series, r))
            return true;
    return false;
}

/* ---- merging ---- */

static bool is_worth_merging(const struct archive_series *series, uint32_t first, uint32_t end)
{
    uint64_t bytes = 0, largest = 0;
    for (uint32_t i = first; i < end; i++) {
        bytes += series->objects[i]->size;
        largest = MAX(largest, series->objects[i]->size);
    }
    return end - first >= MERGE_INPUTS_MIN && 2 * largest <= bytes;
}

/* Compaction merges its own objects, and so does the log. */
bool plan_merge(const struct census *c, const struct archive_context *a, struct rewrite *r)
{
    for (const struct archive_series *series = state_archive(a->f->state)->series; series;
         series = series->hh.next) {
        uint32_t first = series->count - MIN(series->count, MERGE_SEARCH_OBJECTS);
        for (; series->id != SERIES_COMPACTED && series->id != SERIES_CARRIED && first < series->count;
             first++) {
            if (!is_worth_merging(series, first, neighbours_end(c, a, series, first, c->end)))
                continue;
            plan_take_neighbours(c, a, series, first, c->end, &r->inputs);
            r->kind = REWRITE_MERGE;
            return true;
        }
    }
    return false;
}
