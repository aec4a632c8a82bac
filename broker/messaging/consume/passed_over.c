/* passed_over.c - see passed_over.h. */
#include "broker/messaging/consume/passed_over.h"

#include <sys/param.h>

#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/filter/filters.h"
#include "common/base/log.h"

/* A queue is reported for this long after a message was last passed over. */
#define REPORTED_MS 86400000u
/* state_store_time may return the time of a later message, which is fewer than this many rows ahead. */
#define STORE_TIME_ROWS 170u
/* If the members' tags together are longer, they are taken to ask for everything. */
#define TAGS_BYTES_MAX 65536u

/* A group's subscriptions to a topic, by the connections here and by the copies of heartbeats. Each may be NULL. */
struct group_filters {
    const struct subscription *here, *copied;
};

/* Returns true if the filters differ. */
static bool find_filters(const struct group_progress *group_progress, struct str group, struct str topic,
                         struct group_filters *out)
{
    const struct client_group *g = clients_group(group_progress->f->clients, CLIENT_CONSUMER, group);
    out->here = g ? clients_subscription(g, topic) : NULL;
    out->copied = member_copies_differing(group_progress->member_copies, group, topic, out->here);
    return out->copied || (out->here && out->here->filter_count > 1);
}

bool passed_over_is_possible(const struct group_progress *group_progress, struct str group, struct str topic)
{
    struct group_filters filters;
    return find_filters(group_progress, group, topic, &filters);
}

/* Returns false if a member may ask for everything. */
static bool add_tags(struct bld *tags, const struct subscription *of_group)
{
    for (const struct subscription *s = NULL; of_group && (s = clients_next_filter(of_group, s));) {
        bld_str(tags, str_of(s->expression));
        bld_str(tags, STR("||"));
        if (tags->full || !filters_is_by_tags(str_of(s->type)) || strcmp(s->expression, "*") == 0)
            return false;
    }
    return true;
}

/* Returns a filter that passes what any member may ask for. */
static struct filter *union_of_filters(struct group_filters filters)
{
    struct bld tags = bld_of(TAGS_BYTES_MAX);
    bool passes_all = !add_tags(&tags, filters.here) || !add_tags(&tags, filters.copied);
    struct filter *filter = passes_all ? NULL : filter_of_tags(buf_str(tags.b));
    bld_drop(&tags);
    return filter;
}

/* Returns the offset of the crop's message at *at, and moves on. Behind the last one, it returns the crop's end. */
static uint64_t next_delivered(const struct crop *crop, uint32_t *at)
{
    if (crop->count == 0 || *at == crop->body->len)
        return crop->next;
    struct message m;
    int rc = message_decode(crop->body->data + *at, crop->body->len - *at, false, &m);
    ENSURE(rc == 0);
    *at += m.total_size;
    return m.queue_offset;
}

static bool is_current(const struct front *f, const struct passed_over *record)
{
    return record && record->count > 0 && loop_now_ms(f->loop) - record->last_ms < REPORTED_MS;
}

/* If the index row has left the cache since the pull read it, the message counts as wanted. Its store time is then
 * underestimated, so that a reset to that time includes it. */
static void count_if_wanted(const struct front *f, struct str topic, uint32_t queue_id, uint64_t offset,
                            const struct filter *wanted, struct passed_over *record)
{
    struct index_row row;
    uint32_t count;
    if (state_rows(f->state, topic, queue_id, offset, 1, &row, &count) != 0)
        row.store_ms = MAX(state_store_time(f->state, topic, queue_id, offset - STORE_TIME_ROWS), 1);
    else if (row.size == 0 || !filter_row(wanted, &row))
        return;
    record->first_store_ms = record->count > 0 ? MIN(record->first_store_ms, row.store_ms) : row.store_ms;
    record->count++;
    record->end_offset = offset + 1;
}

void passed_over_note(const struct group_progress *group_progress, struct group_queue q, uint64_t from,
                      const struct crop *crop)
{
    const struct front *f = group_progress->f;
    const struct topic *t =
        from + crop->count < crop->next ? state_topic_by_uid(f->state, q.topic_uid) : NULL;
    struct group_filters filters;
    if (!t || !find_filters(group_progress, q.group, str_of(t->name), &filters))
        return;
    struct passed_over *record = pulls_on_passed_over(group_progress->pulls, q);
    if (!is_current(f, record))
        *record = (struct passed_over){0};
    uint64_t before = record->count;
    struct filter *wanted = union_of_filters(filters);
    uint32_t at = 0;
    for (uint64_t offset = from, delivered = next_delivered(crop, &at); offset < crop->next; offset++) {
        if (offset == delivered)
            delivered = next_delivered(crop, &at);
        else if (offset >= record->end_offset)
            count_if_wanted(f, str_of(t->name), q.queue_id, offset, wanted, record);
    }
    filter_free(wanted);
    if (record->count == before)
        return;
    record->last_ms = loop_now_ms(f->loop);
    metric_add(&f->counters->passed_over, record->count - before);
    flows_touch(group_progress->flows, q.topic_uid);
    if (before == 0)
        LOG_WARN("messages are passed over because a group's members have different filters",
                 "group=%.*s topic=%s queue=%u storedFrom=%llu", (int)q.group.len, q.group.p, t->name,
                 q.queue_id, (unsigned long long)record->first_store_ms);
}

void passed_over_describe(const struct group_progress *group_progress, struct group_queue q, struct place *p)
{
    const struct passed_over *record = pulls_passed_over(group_progress->pulls, q);
    if (!is_current(group_progress->f, record))
        return;
    p->passed_over = record->count;
    p->passed_over_ms = record->first_store_ms;
}

void passed_over_forget(const struct group_progress *group_progress, struct group_queue q)
{
    if (!is_current(group_progress->f, pulls_passed_over(group_progress->pulls, q)))
        return;
    *pulls_on_passed_over(group_progress->pulls, q) = (struct passed_over){0};
    flows_touch(group_progress->flows, q.topic_uid);
}
