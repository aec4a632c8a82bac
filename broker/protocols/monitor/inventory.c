/*
 * inventory.c - see inventory.h. Each function below does a piece and says which one comes next:
 *
 *   catch_up -> next_topics -> next_progress -> next_consumers -> next_producers -> next_quota -> (printing)
 *                  ^ v            ^ v               ^ v
 *               sum_topic     sum_reader <-> next_subscription
 *
 * next_lite_group follows next_progress.
 */
#include "broker/protocols/monitor/inventory.h"

#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/lite/lag.h"
#include "broker/messaging/stats/flows.h"
#include "broker/protocols/monitor/group_metrics.h"
#include "broker/protocols/monitor/quota_rows.h"
#include "broker/state/leases/leases.h"
#include "broker/state/tables/redeliveries.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/release.h"

#define TOPICS_AT_ONCE 16u

struct inventory {
    struct sheet sheet;
    const struct front *f;
    struct lite *lite;
    const struct group_progress *group_progress;
    char labels[GROUP_LABELS_MAX];
    char only_topic[TOPIC_NAME_MAX + 1], only_group[GROUP_NAME_MAX + 1];
    void (*next)(struct inventory *v); /* NULL: all is counted */
    struct walk outer, subscriptions;
    /* What is being added up. By name: it may be deleted between two pieces. */
    char topic[TOPIC_NAME_MAX + 1], group[GROUP_NAME_MAX + 1];
    uint32_t queue_id, lite_parent_uid;
    struct topic_sums topic_sums;
    struct reader_sums reader_sums;
    struct client_sums producers;
    char quota[QUOTA_SUBJECT_SIZE]; /* The subject of the last quota that was visited. */
};

static void next_topics(struct inventory *v);
static void next_progress(struct inventory *v);
static void next_consumers(struct inventory *v);
static void next_subscription(struct inventory *v);

static bool is_wanted(const char *only, struct str name)
{
    return !only[0] || str_is(name, only);
}

static bool is_under_way(const struct walk *w)
{
    return w->behind != 0;
}

static struct walk *ended(struct walk *w)
{
    if (is_under_way(w))
        walk_end(w);
    *w = (struct walk){0};
    return w;
}

static void catch_up(struct inventory *v)
{
    if (!flows_catch_up(v->sheet.flows))
        v->next = next_topics;
}

/* ---- topics ---- */

static void add_queue(struct inventory *v, const struct topic *t, uint32_t queue_id)
{
    struct topic_sums *sums = &v->topic_sums;
    struct str name = {t->name, t->name_len};
    uint64_t min = 0, max = 0;
    (void)!state_queue_bounds(v->f->state, name, queue_id, &min, &max);
    bool has_dead = max > min && str_starts(name, DLQ_PREFIX);
    uint64_t newest_ms = has_dead ? state_store_time(v->f->state, name, queue_id, max - 1) : 0;
    sums->end += max;
    sums->kept += max - min;
    sums->waiting += state_letters_waiting(v->f->state, t, queue_id);
    if (newest_ms > sums->newest_ms)
        sums->newest_ms = newest_ms;
    inventory_row_of_queue(&v->sheet, t, queue_id, min, max);
}

static void sum_topic(struct inventory *v)
{
    const struct topic *t = state_topic(v->f->state, str_of(v->topic));
    for (uint32_t i = 0; t && i < LAG_QUEUES_AT_ONCE && v->queue_id < t->queue_count; i++)
        add_queue(v, t, v->queue_id++);
    v->next = t && v->queue_id < t->queue_count ? sum_topic : next_topics;
    if (t && v->next == next_topics)
        inventory_rows_of_topic(&v->sheet, t, &v->topic_sums);
}

static void next_topics(struct inventory *v)
{
    const struct topic *topics[TOPICS_AT_ONCE];
    uint32_t count = state_topics_after(v->f->state, str_of(v->topic), topics, TOPICS_AT_ONCE);
    for (uint32_t i = 0; i < count && v->next == next_topics; i++) {
        memcpy(v->topic, topics[i]->name, topics[i]->name_len + 1);
        if (!is_wanted(v->only_topic, str_of(v->topic)))
            continue;
        v->queue_id = 0;
        v->topic_sums = (struct topic_sums){0};
        if (inventory_needs_sums(&v->sheet, topics[i]))
            sum_topic(v);
        else
            inventory_rows_of_topic(&v->sheet, topics[i], &v->topic_sums);
    }
    if (count == 0) {
        state_walk_progress(v->f->state, &v->outer);
        v->next = next_progress;
    }
}

/* ---- readers: one consumer group on one topic ---- */

/* Most queues have no lag, and then no metric needs what lag_of looks up in five tables. */
static struct place place_of(const struct inventory *v, const struct topic *t, const struct progress *at_hand,
                             uint32_t queue_id)
{
    uint64_t end;
    if (at_hand && state_progress_at_end(at_hand, queue_id, &end))
        return (struct place){.queue_id = queue_id,
                              .known = true,
                              .offset = end,
                              .end = end,
                              .pop = state_lease_queue(v->f->state, at_hand->group, t, queue_id) != NULL};
    return lag_of(v->group_progress, str_of(v->group), t, queue_id).place;
}

static void add_place(struct inventory *v, const struct topic *t, const struct progress *at_hand,
                      uint32_t queue_id)
{
    struct reader_sums *sums = &v->reader_sums;
    struct place p = place_of(v, t, at_hand, queue_id);
    struct patience patience = lag_patience(v->f);
    (void)diagnosis_add(&sums->diagnosis, &p, v->sheet.now_ms, &patience);
    if (!p.known)
        return;
    sums->offset += p.offset;
    uint64_t given = p.offset + p.settled + p.in_flight, ready_ms = p.oldest_ms;
    if (p.in_flight > 0 && given > p.begin)
        ready_ms = state_store_time(v->f->state, str_of(t->name), queue_id, given);
    if (ready_ms > 0 && (sums->ready_ms == 0 || ready_ms < sums->ready_ms))
        sums->ready_ms = ready_ms;
    inventory_row_of_place(&v->sheet, t, v->group, &p);
}

/* A reader with offsets is counted by next_progress; one without, such as a broadcasting one, by next_subscription. */
static void sum_places(struct inventory *v, const struct progress *at_hand)
{
    const struct topic *t = at_hand ? at_hand->topic : state_topic(v->f->state, str_of(v->topic));
    uint32_t count = t ? retired_queues_to_count(v->f->state, str_of(v->group), t) : 0;
    for (uint32_t i = 0; i < LAG_QUEUES_AT_ONCE && v->queue_id < count; i++)
        add_place(v, t, at_hand, v->queue_id++);
    if (v->queue_id < count)
        return;
    bool by_subscription = is_under_way(&v->subscriptions);
    if (t && by_subscription == (v->reader_sums.diagnosis.committed == 0))
        inventory_rows_of_reader(&v->sheet, t, v->group, &v->reader_sums);
    v->next = by_subscription ? next_subscription : next_progress;
}

static void sum_reader(struct inventory *v)
{
    sum_places(v, NULL);
}

/* `at_hand`: the reader's progress, or NULL. It holds for this piece only. */
static void begin_reader(struct inventory *v, const char *topic, const struct progress *at_hand)
{
    if (!is_wanted(v->only_topic, str_of(topic)))
        return;
    ENSURE(str_copy(str_of(topic), v->topic, sizeof v->topic));
    v->queue_id = 0;
    v->reader_sums = (struct reader_sums){0};
    v->next = sum_reader;
    sum_places(v, at_hand);
}

static void next_lite_group(struct inventory *v)
{
    const struct lite_lag *lag = lite_lag_after(v->lite, v->lite_parent_uid, v->group);
    if (!lag) {
        v->next = v->sheet.page == INVENTORY_MAIN ? next_consumers : NULL;
        return;
    }
    v->lite_parent_uid = lag->topic_uid;
    memcpy(v->group, lag->group, sizeof v->group);
    const struct topic *t = state_topic_by_uid(v->f->state, lag->topic_uid);
    if (!is_wanted(v->only_group, str_of(v->group)) || !is_wanted(v->only_topic, str_of(t->name)))
        return;
    struct reader_sums sums = {.ready_ms = lag->ready_ms};
    struct patience patience = lag_patience(v->f);
    (void)diagnosis_add(&sums.diagnosis, &lag->place, v->sheet.now_ms, &patience);
    inventory_rows_of_reader(&v->sheet, t, v->group, &sums);
}

static void next_progress(struct inventory *v)
{
    const struct progress *p = walk_next(&v->outer);
    if (!p) {
        clients_walk_groups(v->f->clients, CLIENT_CONSUMER, ended(&v->outer));
        v->next = next_lite_group;
    } else if (is_wanted(v->only_group, p->group)) {
        ENSURE(str_copy(p->group, v->group, sizeof v->group));
        begin_reader(v, p->topic->name, p);
    }
}

static void next_subscription(struct inventory *v)
{
    const struct subscription *s = walk_next(&v->subscriptions);
    uint64_t offset;
    if (!s)
        v->next = next_consumers;
    else if (state_offset(v->f->state, str_of(v->group), str_of(s->topic), 0, &offset) != 0 &&
             !reader_tracker_is_lite_group(v->f->state, str_of(v->group),
                                           state_topic(v->f->state, str_of(s->topic))))
        begin_reader(v, s->topic, NULL);
}

/* ---- quotas ---- */

static void next_quota(struct inventory *v)
{
    const struct quota *quota = state_quota_after(v->f->state, str_of(v->quota));
    if (!quota) {
        v->next = NULL;
        return;
    }
    memcpy(v->quota, quota->subject, sizeof v->quota);
    if (is_wanted(v->only_topic, quota_name(str_of(quota->subject), QUOTA_TOPIC)))
        quota_rows_offer(&v->sheet, quota);
}

/* ---- clients ---- */

static void add_members(struct inventory *v, const struct client_group *g, struct client_sums *sums)
{
    struct walk members;
    clients_walk_members(v->f->clients, g, &members);
    for (const struct client *m; (m = walk_next(&members));) {
        const char *language = release_language(m->language);
        struct client_sum *sum = sums->kinds, *end = sums->kinds + sums->count;
        while (sum < end &&
               (sum->version != m->version || sum->grpc != m->grpc || strcmp(sum->language, language) != 0))
            sum++;
        if (sum < end)
            sum->members++;
        else if (sums->count < CLIENT_KINDS_MAX)
            sums->kinds[sums->count++] = (struct client_sum){language, m->version, 1, m->grpc};
    }
    walk_end(&members);
}

static void next_producers(struct inventory *v)
{
    const struct client_group *g = walk_next(&v->outer);
    if (g) {
        add_members(v, g, &v->producers);
    } else {
        inventory_rows_of_producers(&v->sheet, &v->producers);
        v->next = next_quota;
    }
}

static void next_consumers(struct inventory *v)
{
    const struct client_group *g = walk_next(&v->outer);
    if (!g) {
        clients_walk_groups(v->f->clients, CLIENT_PRODUCER, ended(&v->outer));
        v->next = next_producers;
    } else if (is_wanted(v->only_group, str_of(g->name))) {
        struct client_sums sums = {0};
        add_members(v, g, &sums);
        inventory_rows_of_consumers(&v->sheet, g, &sums);
        if (clients_has_offsets(v->f->clients, g))
            return;
        memcpy(v->group, g->name, sizeof v->group);
        clients_walk_subscriptions(v->f->clients, g, ended(&v->subscriptions));
        v->next = next_subscription;
    }
}

/* ---- life ---- */

bool inventory_next(struct inventory *v, struct bld *out)
{
    static const char left_out[] = "ledgermq_metrics_left_out";
    if (v->next) {
        v->next(v);
        return true;
    }
    if (series_print(v->sheet.series, out))
        return true;
    metrics_family(out, left_out, "series that this page leaves out for metricsSeriesMax", METRIC_GAUGE);
    metrics_value(out, left_out, v->labels, "", series_left_out(v->sheet.series));
    return false;
}

struct inventory *inventory_new(const struct front *f, struct flows *flows, struct throttle *throttle,
                                struct slots *slots, struct lite *lite,
                                const struct group_progress *group_progress, enum inventory_page page,
                                struct str topic, struct str group)
{
    struct inventory *v = mem_new(1, sizeof *v);
    group_metrics_labels(f->settings, v->labels);
    struct series *series = series_new((uint32_t)f->settings->metrics_series_max, v->labels);
    v->sheet = (struct sheet){.f = f,
                              .flows = flows,
                              .throttle = throttle,
                              .slots = slots,
                              .page = page,
                              .series = series,
                              .now_ms = clock_wall_ms()};
    v->f = f;
    v->lite = lite;
    v->group_progress = group_progress;
    v->next = catch_up;
    ENSURE(str_copy(topic, v->only_topic, sizeof v->only_topic));
    ENSURE(str_copy(group, v->only_group, sizeof v->only_group));
    return v;
}

void inventory_free(struct inventory *v)
{
    (void)ended(&v->outer);
    (void)ended(&v->subscriptions);
    series_free(v->sheet.series);
    free(v);
}
