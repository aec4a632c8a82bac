/* group_verdicts.c - see group_verdicts.h. All but a subscription at a level below LEVEL_OWED comes from the log. */
#include "broker/messaging/consume/group_verdicts.h"

#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/consume/pop_progress.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/state/archive/source.h"
#include "broker/state/light/light.h"
#include "broker/state/readers/filter_history.h"
#include "broker/state/readers/verdicts.h"
#include "common/json/json_put.h"

#define GROUPS_MAX   1000u      /* in one answer */
#define FILTER_BYTES (2u << 20) /* Limits what the filters of one answer look at. Further ones are unknown. */

/* What filters say of a message. The bits of several add up. */
enum { FILTER_PASSES = 1, FILTER_REJECTS = 2, FILTER_UNKNOWN = FILTER_PASSES | FILTER_REJECTS };

struct listing {
    const struct front *f;
    struct jw *w;
    const struct message *m;
    const struct topic *topic;
    dl_pos_t log_position;
    int64_t filter_budget;
    uint32_t count;
};

/* ---- filters ---- */

static unsigned judge_by_sql(struct listing *l, struct str condition)
{
    struct sql *sql;
    struct err err;
    if (sql_compile(condition, &sql, &err) != 0)
        return FILTER_UNKNOWN;
    struct sql_machine *machine = sql_machine_new(sql);
    enum sql_verdict verdict = sql_judge(machine, l->m->properties, &l->filter_budget);
    free(machine);
    sql_free(sql);
    return verdict == SQL_UNFINISHED ? FILTER_UNKNOWN
           : verdict == SQL_PASSES   ? FILTER_PASSES
                                     : FILTER_REJECTS;
}

static unsigned judge_by(struct listing *l, bool is_sql, struct str expression)
{
    l->filter_budget -= (int64_t)expression.len;
    if (l->filter_budget <= 0)
        return FILTER_UNKNOWN;
    if (is_sql)
        return judge_by_sql(l, expression);
    struct filter *filter = filter_of_tags(expression);
    bool passes = filter_message(filter, l->m);
    filter_free(filter);
    return passes ? FILTER_PASSES : FILTER_REJECTS;
}

/* A pending message is judged by the filters in use, and another by all that may have seen it. */
static unsigned judge_by_history(struct listing *l, const struct filter_history *h, bool is_pending)
{
    unsigned result = l->log_position < h->lost_until ? FILTER_UNKNOWN : 0;
    for (const struct used_filter *used = h->filters; used < h->filters + h->count; used++)
        if (is_pending
                ? used->until == FILTER_IN_USE
                : filter_may_have_judged(used, (uint32_t)l->m->queue_id, l->m->queue_offset, l->log_position))
            result |= judge_by(l, used->is_sql, used->expression);
    return result;
}

static void put_filter(struct listing *l, struct str group, bool is_pending)
{
    const struct filter_history *h = state_filter_history(l->f->state, group, l->topic);
    const struct client_group *members = clients_group(l->f->clients, CLIENT_CONSUMER, group);
    const struct subscription *s = members ? clients_subscription(members, l->m->topic) : nullptr;
    if (s && strnlen(s->expression, FILTER_HISTORY_TEXT_MAX + 1) <= FILTER_HISTORY_TEXT_MAX) {
        jw_put_cstr(l->w, "subscription", s->expression);
        unsigned now = judge_by(l, !filters_is_by_tags(str_of(s->type)), str_of(s->expression));
        if (now != FILTER_UNKNOWN)
            jw_put_bool(l->w, "matches", now == FILTER_PASSES);
    }
    unsigned result = h                                                ? judge_by_history(l, h, is_pending)
                      : state_filter_histories_overflowed(l->f->state) ? FILTER_UNKNOWN
                                                                       : 0;
    if (result != 0)
        jw_put_cstr(l->w, "filter",
                    result == FILTER_PASSES    ? "passes"
                    : result == FILTER_REJECTS ? "rejects"
                                               : "unknown");
}

/* ---- groups ---- */

static const char *const kind_names[DISPOSITION_KINDS] = {
    [DISPOSITION_RESENT] = "resent",     [DISPOSITION_DISCARDED] = "discarded",
    [DISPOSITION_SKIPPED] = "skipped",   [DISPOSITION_RESET] = "reset",
    [DISPOSITION_IMPORTED] = "imported", [DISPOSITION_BEFORE_START] = "beforeStart",
    [DISPOSITION_RELAYED] = "relayed",   [DISPOSITION_UNKNOWN] = "unknown",
    [DISPOSITION_CONSUMED] = "consumed", [DISPOSITION_FIRST_COMMIT] = "firstCommit"};

static void put_disposition(struct jw *w, enum disposition_kind kind, uint64_t earliest_ms,
                            uint64_t latest_ms)
{
    jw_put_cstr(w, "disposition", kind_names[kind]);
    if (latest_ms == 0)
        return;
    jw_put_u64(w, "since", earliest_ms);
    jw_put_u64(w, "until", latest_ms);
}

/* Returns true if the queue's expired letters are known to be older than the message. */
static bool is_newer_than_expired(const struct listing *l, const struct disposition_queue *letters)
{
    struct state *s = l->f->state;
    struct str topic = str_of(letters->topic->name);
    uint64_t min, max;
    if (state_queue_bounds(s, topic, letters->queue_id, &min, &max) != 0 || min == 0)
        return true;
    const struct disposition *last = state_disposition(s, letters, min - 1);
    if (last && last->latest_ms < l->m->store_ms)
        return true;
    uint64_t first_ms = min < max ? state_stored_by(s, topic, letters->queue_id, min) : 0;
    return first_ms > 0 && first_ms < l->m->store_ms;
}

/* A group also passes a message that becomes a dead letter. Only the letter tells that, and it can expire first. */
static bool may_have_expired_letter(const struct listing *l, struct str group)
{
    char name[TOPIC_NAME_MAX + 1];
    snprintf(name, sizeof name, "%s%.*s", DLQ_PREFIX, (int)group.len, group.p);
    struct disposition_queue letters = {group, state_topic(l->f->state, str_of(name)), 0};
    if (!letters.topic || letters.topic == l->topic ||
        l->log_position >= state_local_begin(l->f->state, letters.topic))
        return false;
    for (; letters.queue_id < letters.topic->queue_count; letters.queue_id++)
        if (!is_newer_than_expired(l, &letters))
            return true;
    return false;
}

static void put_lease(const struct listing *l, const struct disposition_queue *q)
{
    const struct lease_queue *leases = state_lease_queue(l->f->state, q->group, q->topic, q->queue_id);
    const struct lease *lease = state_lease(leases, l->m->queue_offset);
    if (leases)
        jw_put_u64(l->w, "cursor", leases->cursor);
    if (!lease)
        return;
    uint64_t now_ms = pop_progress_time(l->f);
    jw_put_u64(l->w, "attempt", lease->attempt);
    jw_put_u64(l->w, "invisibleMs", lease->visible_ms > now_ms ? lease->visible_ms - now_ms : 0);
}

static void put_group(struct listing *l, struct str group)
{
    const struct disposition_queue q = {group, l->topic, (uint32_t)l->m->queue_id};
    struct message_verdict verdict = state_verdict(l->f->state, &q, l->m->queue_offset);
    bool claims_success = verdict.kind == DISPOSITION_CONSUMED || verdict.kind == DISPOSITION_FIRST_COMMIT;
    if (verdict.has_kind && claims_success && may_have_expired_letter(l, group))
        verdict.kind = DISPOSITION_UNKNOWN;
    uint64_t offset, min, max;
    jw_object(l->w);
    jw_put_str(l->w, "group", group);
    if (state_offset(l->f->state, group, l->m->topic, q.queue_id, &offset) == 0)
        jw_put_u64(l->w, "offset", offset);
    put_lease(l, &q);
    put_filter(l, group, !verdict.has_kind);
    if (state_queue_bounds(l->f->state, l->m->topic, q.queue_id, &min, &max) == 0 && l->m->queue_offset < min)
        jw_put_cstr(l->w, "disposition", "expired");
    else if (verdict.has_kind)
        put_disposition(l->w, verdict.kind, verdict.earliest_ms, verdict.latest_ms);
    jw_end_object(l->w);
}

/* The offsets are those of the lite topic. Its cursor knows only what was acknowledged since the last seek. */
static void put_lite_group(struct listing *l, const struct light_queue *q, uint64_t offset, struct str group)
{
    struct light_progress progress = light_progress(l->f->state, q, group);
    const struct lite_delivery *delivery = lite_delivery_at(progress.lease, offset);
    uint64_t now_ms = loop_now_ms(l->f->loop);
    jw_object(l->w);
    jw_put_str(l->w, "group", group);
    jw_put_u64(l->w, "liteOffset", offset);
    jw_put_u64(l->w, "offset", progress.offset);
    const struct disposition *skip =
        state_disposition(l->f->state, &(struct disposition_queue){group, l->topic, (uint32_t)l->m->queue_id},
                          l->m->queue_offset);
    if (offset < progress.offset || (delivery && delivery->acked)) {
        jw_put_u64(l->w, "cursor", MAX(progress.offset, offset + 1));
        if (skip && skip->kind == DISPOSITION_SKIPPED)
            put_disposition(l->w, skip->kind, skip->earliest_ms, skip->latest_ms);
        else if (may_have_expired_letter(l, group))
            put_disposition(l->w, DISPOSITION_UNKNOWN, 0, 0);
        else
            jw_put_cstr(l->w, "disposition", offset >= progress.acked_from ? "consumed" : "lite");
    } else if (delivery) {
        uint64_t until_ms = lite_blocked_until(&progress, now_ms);
        jw_put_u64(l->w, "attempt", delivery->attempts);
        jw_put_u64(l->w, "invisibleMs", until_ms > now_ms ? until_ms - now_ms : 0);
    }
    jw_end_object(l->w);
}

/* Returns true if some did not fit. */
static bool put_lite_groups(struct listing *l)
{
    struct light_name name = {l->topic->uid, message_property(l->m->properties, PROP_LITE_TOPIC)};
    const struct light_queue *q = name.name.len > 0 ? light_find(l->f->state, name) : nullptr;
    uint64_t offset = light_offset_at(l->f->state, q, l->log_position);
    if (offset == light_end(q) || light_row_at(q, offset).position != l->log_position)
        return false;
    for (const struct light_group *g = light_groups(l->f->state); g; g = g->hh.next) {
        if (g->topic_uid != name.topic_uid || state_has_offsets(l->f->state, str_of(g->name), l->topic))
            continue;
        if (l->count++ == GROUPS_MAX)
            return true;
        put_lite_group(l, q, offset, str_of(g->name));
    }
    return false;
}

/* A dead letter, or a retry that waits for its delay, belongs to a group that has no offset on its queue. */
static void put_letter(const struct listing *l)
{
    bool is_letter = str_starts(l->m->topic, DLQ_PREFIX);
    struct str topic = is_letter ? l->m->topic : message_property(l->m->properties, PROP_REAL_TOPIC);
    if (!l->topic || !(is_letter || (str_starts(topic, RETRY_PREFIX) && !str_eq(topic, l->m->topic))))
        return;
    size_t prefix_len = strlen(is_letter ? DLQ_PREFIX : RETRY_PREFIX);
    const struct disposition_queue q = {
        {topic.p + prefix_len, topic.len - prefix_len}, l->topic, (uint32_t)l->m->queue_id};
    const struct disposition *range = state_disposition(l->f->state, &q, l->m->queue_offset);
    uint32_t wanted = is_letter ? DISPOSITIONS_OF_LETTERS : DISPOSITION_BIT(DISPOSITION_SKIPPED);
    if (!range || !(DISPOSITION_BIT(range->kind) & wanted))
        return;
    jw_put_object(l->w, "letter");
    put_disposition(l->w, range->kind, range->earliest_ms, range->latest_ms);
    jw_end_object(l->w);
}

void group_verdicts_put(const struct front *f, struct jw *w, const struct message *m, dl_pos_t log_position)
{
    struct listing l = {f, w, m, state_topic(f->state, m->topic), log_position, FILTER_BYTES, 0};
    put_letter(&l);
    struct walk walk;
    state_walk_progress_on_topic(f->state, m->topic, &walk);
    jw_put_array(w, "groups");
    for (; l.count < GROUPS_MAX && walk_peek(&walk); l.count++)
        put_group(&l, ((const struct progress *)walk_next(&walk))->group);
    bool has_more = walk_peek(&walk) || (l.topic && put_lite_groups(&l));
    walk_end(&walk);
    jw_end_array(w);
    jw_put_bool(w, "more", has_more);
}
