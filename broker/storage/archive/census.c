/* census.c - see census.h. */
#include "broker/storage/archive/census.h"

#include <sys/param.h>

#define TOPICS_PER_STEP 256u

void census_begin(struct census *c, struct expiry expiry, const struct rows *damaged)
{
    census_release(c);
    *c = (struct census){.end = state_archive(expiry.state)->head.end,
                         .expiry = expiry,
                         .next_uid = 1,
                         .topics = ROWS_OF(struct live_topic),
                         .needs = ROWS_OF(struct series_need),
                         .boundaries = ROWS_OF(uint64_t),
                         .shortest_retention_ms = KEPT_FOREVER,
                         .shortest_compacted_ms = KEPT_FOREVER,
                         .damaged = damaged};
}

void census_release(struct census *c)
{
    rows_release(&c->topics);
    rows_release(&c->needs);
    rows_release(&c->boundaries);
}

bool census_is_damaged(const struct census *c, const struct archive_object *o)
{
    for (uint32_t i = 0; i < c->damaged->count; i++) {
        const struct damaged_object *damaged = rows_at(c->damaged, i);
        if (damaged->series == o->series && damaged->from == o->from)
            return true;
    }
    return false;
}

static struct series_need *find_need(const struct census *c, uint64_t series)
{
    for (uint32_t i = 0; i < c->needs.count; i++)
        if (((const struct series_need *)rows_at(&c->needs, i))->series == series)
            return rows_at(&c->needs, i);
    return NULL;
}

dl_pos_t census_needed_from(const struct census *c, uint64_t series)
{
    const struct series_need *need = find_need(c, series);
    return need ? MIN(need->from, c->end) : c->end;
}

bool census_separates(const struct census *c, const struct archive_object *a, const struct archive_object *b)
{
    uint32_t index = rows_lower_bound(&c->boundaries, a->to, 0);
    return index < c->boundaries.count && c->boundaries.values[index] <= b->from;
}

/* ---- one topic ---- */

static void note_spans(struct census *c, const struct archived_topic *archived)
{
    for (uint32_t i = 0; i < archived->span_count; i++) {
        struct series_need own = {archived->spans[i].series, MAX(archived->spans[i].from, archived->begin)};
        struct series_need *need = find_need(c, own.series);
        if (need)
            need->from = MIN(need->from, own.from);
        else
            rows_add(&c->needs, &own);
        if (i > 0)
            rows_add(&c->boundaries, &archived->spans[i].from);
    }
}

static void note_size(struct largest_topics *largest, struct topic_size topic)
{
    for (uint32_t i = LARGEST_TOPICS; i > 0 && largest->rows[i - 1].bytes < topic.bytes; i--) {
        if (i < LARGEST_TOPICS)
            largest->rows[i] = largest->rows[i - 1];
        largest->rows[i - 1] = topic;
    }
}

static const struct archive_object *find_expired(const struct census *c, const struct topic *t)
{
    struct archive_view view;
    if (state_is_carried(t)) /* Its older messages go first, with the log. */
        return NULL;
    state_archive_view(c->expiry.state, t, &view);
    for (uint32_t i = 0; i < view.count; i++) {
        const struct archive_object *o = archive_view_at(&view, i);
        if (o->to > c->end || !expiry_may_delete(&c->expiry, t, o))
            return NULL;
        if (!census_is_damaged(c, o))
            return o;
    }
    return NULL;
}

static void add_topic(struct census *c, const struct topic *t)
{
    const struct archived_topic *archived = state_archived_topic(t);
    uint64_t retention_ms = expiry_retention_ms(&c->expiry, t->reserve_minutes, t->is_compacted);
    struct live_topic *topic = rows_add(&c->topics, &(struct live_topic){.uid = t->uid});
    c->shortest_retention_ms = MIN(c->shortest_retention_ms, retention_ms);
    if (t->is_compacted)
        c->shortest_compacted_ms = MIN(c->shortest_compacted_ms, retention_ms);
    if (!archived)
        return;
    note_spans(c, archived);
    note_size(&c->largest, (struct topic_size){t->uid, archived->bytes});
    const struct archive_object *expired = find_expired(c, t);
    topic->begin = archived->begin;
    topic->expired.series = expired ? expired->series : 0;
    topic->expired.to = expired ? expired->to : 0;
}

bool census_step(struct census *c)
{
    const struct state *s = c->expiry.state;
    for (uint32_t i = 0; i < TOPICS_PER_STEP && c->next_uid <= state_last_topic_uid(s); i++) {
        const struct topic *t = state_topic_by_uid(s, c->next_uid++);
        if (t)
            add_topic(c, t);
    }
    if (c->next_uid <= state_last_topic_uid(s))
        return true;
    rows_sort(&c->boundaries);
    return false;
}
