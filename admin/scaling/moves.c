/* moves.c - turns an order to spread static queues into steps; see moves.h. */
#include "admin/scaling/moves.h"

#include <sys/param.h>

#include "admin/lags.h"
#include "admin/operations.h"
#include "admin/owed.h"
#include "admin/plans/deletion.h"
#include "admin/scaling/new_owner.h"
#include "admin/scaling/queue_steps.h"
#include "admin/scaling/spread.h"
#include "admin/static_layout.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/model/model.h"
#include "common/protocol/changes.h"
#include "common/protocol/topic_config.h"

#define LOAD_WINDOW_MS 300000 /* A queue's load is what it was sent in this time. */

struct moved_topic {
    char name[STATIC_NAME_MAX + 1];
    struct static_layout layout;
    uint32_t first, end; /* its part of spread.queues */
};

struct moves {
    struct plan *plan;
    const struct inventories *all;
    const struct move_order *order;
    struct moved_topic *topics;
    uint32_t topic_cap, queue_cap;
    struct spread spread;
};

/* ---- the queues and their loads ---- */

static int count_recent(struct moves *m, const lmq_queue *queue, const struct json *stats, uint64_t *load,
                        struct err *err)
{
    int64_t since_ms = (int64_t)clock_wall_ms() - LOAD_WINDOW_MS, end = json_get_i64(stats, "maxOffset", 0);
    if (json_get_i64(stats, "lastUpdateTimestamp", 0) < since_ms)
        return 0;
    struct answer answer;
    struct remoting_out q = request_with(SEARCH_OFFSET_BY_TIMESTAMP, "topic", str_of(queue->topic));
    remoting_put_i64(&q, "queueId", queue->id);
    remoting_put_i64(&q, "timestamp", since_ms);
    request_physical(&q);
    int rc = plan_ask(m->plan, queue->broker, &q, STR(""), &answer, err);
    *load += (uint64_t)MAX(end - answer_i64(&answer, "offset", end), 0);
    answer_release(&answer);
    return rc;
}

/* All pieces count, so a queue keeps its load when it moves. `loads` has one number for each logical queue. */
static int measure(struct moves *m, const struct moved_topic *t, uint64_t *loads, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < m->all->count && rc == 0; i++) {
        struct json_doc *doc = NULL;
        struct remoting_out q = request_with(GET_TOPIC_STATS_INFO, "topic", str_of(t->name));
        if (static_layout_config(&t->layout, i))
            rc = plan_ask_json(m->plan, m->all->of[i].group->name, &q, STR(""), &doc, err);
        for (const struct json *row = site_first(doc, "offsetTable"); row && rc == 0; row = row->next) {
            lmq_queue queue;
            int64_t id =
                lags_queue_of(row, &queue) ? static_layout_logical(&t->layout, queue.broker, queue.id) : -1;
            rc = id >= 0 ? count_recent(m, &queue, row, &loads[id], err) : 0;
        }
        json_free(doc);
    }
    return rc;
}

static int add_queue(struct moves *m, const struct moved_topic *t, uint32_t id, uint64_t load,
                     struct err *err)
{
    const struct move_order *order = m->order;
    const struct static_piece *last = static_layout_last(&t->layout, id);
    const struct route_broker *owner = last ? route_find(m->plan->cluster, last->broker) : NULL;
    struct spread_queue q = {
        .topic = (uint32_t)(t - m->topics), .id = id, .from = SPREAD_NOWHERE, .load = load};
    if (last && !owner)
        return err_set(err, ERR_IO, "queue %u of %s is on broker group %s, which no nameserver knows", id,
                       t->name, last->broker);
    if (last ? order->cluster && strcmp(owner->cluster, order->cluster) != 0 : order->queue_count == 0)
        return 0;
    if (last) {
        q.from = (uint32_t)(owner - m->plan->cluster->brokers);
        q.is_pinned = last->first_offset == STATIC_UNKNOWN || order->queue_count > 0 ||
                      (order->evicted && order->evicted->group != owner);
    }
    struct spread *s = &m->spread;
    s->queues = mem_grow(s->queues, s->queue_count, &m->queue_cap, sizeof *s->queues);
    s->queues[s->queue_count++] = q;
    return 0;
}

static int add_topic(struct moves *m, struct str name, struct err *err)
{
    m->topics = mem_grow(m->topics, m->spread.topic_count, &m->topic_cap, sizeof *m->topics);
    struct moved_topic *t = &m->topics[m->spread.topic_count++];
    uint64_t loads[STATIC_QUEUES_MAX] = {0};
    str_copy(name, t->name, sizeof t->name);
    t->first = m->spread.queue_count;
    int rc = static_layout_load(m->plan->context.site, m->plan->cluster, t->name, &t->layout, err);
    if (rc == 0 && m->order->by_load)
        rc = measure(m, t, loads, err);
    for (uint32_t id = 0; id < MAX(t->layout.mapping.queue_count, m->order->queue_count) && rc == 0; id++)
        rc = add_queue(m, t, id, loads[id], err);
    t->end = m->spread.queue_count;
    return rc;
}

static int add_topics(struct moves *m, struct err *err)
{
    if (m->order->topic)
        return add_topic(m, str_of(m->order->topic), err);
    int rc = 0;
    for (uint32_t i = 0; i < m->all->count; i++)
        for (const struct json *t = json_first(m->all->of[i].status, "topics"); t && rc == 0; t = t->next)
            if (json_get_bool(t, "static", false) && !inventories_list_earlier(m->all, i, t->key))
                rc = add_topic(m, t->key, err);
    return rc;
}

/* ---- the steps ---- */

/* Returns a group that owns a queue of the topic, or NULL for a new topic. */
static const struct inventory *find_source(const struct moves *m, const struct moved_topic *t,
                                           uint32_t target)
{
    const struct inventory *source = NULL;
    for (uint32_t i = t->first; i < t->end; i++) {
        const struct spread_queue *q = &m->spread.queues[i];
        if (q->from != SPREAD_NOWHERE && (!source || (q->to == target && q->from != target)))
            source = &m->all->of[q->from];
    }
    return source;
}

static int check_target(const struct moves *m, const struct moved_topic *t, uint32_t target, struct err *err)
{
    const struct json *config = static_layout_config(&t->layout, target);
    const char *name = m->all->of[target].group->name;
    if (config && !static_config_is_static(config) && t->layout.mapping.queue_count > 0)
        return err_set(err, ERR_INVALID, "broker group %s has an ordinary topic named %s", name, t->name);
    if (config && !(topic_config_of(config, 0).perm & PERM_WRITE))
        return err_set(err, ERR_INVALID, "topic %s is read-only on broker group %s", t->name, name);
    return inventory_check_target(&m->all->of[target], err);
}

/* Compaction needs an archive, and so does a reserve.time below OWED_LEVEL. */
static bool applies_policy(const struct moves *m, uint32_t group, bool is_compacted)
{
    return json_get_bool(m->all->of[group].status, "archives", true) ||
           (!is_compacted && owed_is_supported(m->plan->context.site, m->all->of[group].group));
}

/* A group that has no queue of the topic yet gets the source's attributes with the first one. */
static int check_policy(const struct moves *m, const struct moved_topic *t, uint32_t source, uint32_t target,
                        struct err *err)
{
    const struct json *config = static_layout_config(&t->layout, target);
    const struct json *from = json_get(static_layout_config(&t->layout, source), "attributes");
    const char *name = m->all->of[target].group->name;
    bool is_compacted = topic_traits_of(from) & TRAIT_COMPACTED;
    if (!deletion_has_policy(from) || !applies_policy(m, source, is_compacted))
        return 0;
    if (!applies_policy(m, target, is_compacted))
        return err_set(err, ERR_INVALID, "broker group %s has no archive, which %s needs for its %s", name,
                       t->name, is_compacted ? "compaction" : "reserve.time below feature level 21");
    if (json_first(json_get(config, "mappingDetail"), "hostedQueues") &&
        model_row_effects(model_row(ROW_RESERVE_TIME), static_layout_config(&t->layout, source), config))
        return err_set(
            err, ERR_INVALID,
            "topic %s has a shorter reserve.time on broker group %s, or none: set it with topic alter",
            t->name, name);
    return 0;
}

/* Each source may have its own consumer groups, and they may have changed since the target got the topic. */
static int add_consumer_groups(struct moves *m, const struct moved_topic *t, struct new_owner *n,
                               struct err *err)
{
    uint32_t target = (uint32_t)(n->target - m->all->of);
    bool gets_new_queue = false; /* It takes keys from every owner. */
    for (uint32_t i = t->first; i < t->end; i++)
        gets_new_queue |= m->spread.queues[i].to == target && m->spread.queues[i].from == SPREAD_NOWHERE;
    int rc = 0;
    for (uint32_t i = t->first; i < t->end && rc == 0; i++) {
        const struct spread_queue *q = &m->spread.queues[i];
        if (q->from != SPREAD_NOWHERE && q->from != target && (q->to == target || gets_new_queue))
            rc = new_owner_add_groups(n, &m->all->of[q->from], err);
    }
    return rc;
}

static void add_join(struct moves *m, const struct moved_topic *t, const struct new_owner *n)
{
    ENSURE(n->target);
    struct step *s = plan_add(m->plan, &join_kind, n->target->group->name, str_of(t->name), STR(""));
    value_set_number(&s->after, t->layout.mapping.queue_count);
}

/* Users are copied before the topic, so a group that has the topic has them too. */
static int prepare_target(struct moves *m, const struct moved_topic *t, struct new_owner *n, struct err *err)
{
    uint32_t target = (uint32_t)(n->target - m->all->of);
    bool gains = false, owns = false;
    for (uint32_t i = t->first; i < t->end; i++) {
        const struct spread_queue *q = &m->spread.queues[i];
        gains |= q->to == target && q->from != target;
        owns |= q->from == target;
    }
    const struct inventory *source = find_source(m, t, target);
    int rc = gains ? check_target(m, t, target, err) : 0;
    for (uint32_t i = t->first; i < t->end && rc == 0 && source; i++) {
        const struct spread_queue *q = &m->spread.queues[i];
        if (q->to == target && q->from != target)
            rc = check_policy(m, t, q->from == SPREAD_NOWHERE ? (uint32_t)(source - m->all->of) : q->from,
                              target, err);
    }
    if (rc == 0)
        rc = add_consumer_groups(m, t, n, err);
    /* updateStaticTopic gives an owner that has lost the topic its queues back, empty. */
    if (owns && m->order->queue_count > 0 && !static_layout_config(&t->layout, target))
        add_join(m, t, n);
    if (rc != 0 || !gains || owns || !source)
        return rc;
    if (!static_layout_config(&t->layout, target)) {
        rc = new_owner_add_shared(n, source, err);
        add_join(m, t, n);
    }
    return rc != 0 ? rc : new_owner_add_topic(n, source, t->name, err);
}

static void add_queue_steps(struct moves *m, const struct moved_topic *t, uint32_t target)
{
    const char *name = m->all->of[target].group->name;
    for (uint32_t i = t->first; i < t->end; i++) {
        const struct spread_queue *q = &m->spread.queues[i];
        const struct static_piece *last = static_layout_last(&t->layout, q->id);
        bool is_on_its_way = last && last->first_offset == STATIC_UNKNOWN;
        if (q->to != target || (q->from == target && !is_on_its_way))
            continue;
        struct step *s = plan_add(m->plan, &static_queue_kind, name, str_of(t->name), STR(""));
        s->queue_id = q->id;
        if (last)
            value_set_text(&s->before,
                           str_of(is_on_its_way && t->layout.mapping.queues[q->id].count > 1 ? last[-1].broker
                                                                                             : last->broker));
        value_set_text(&s->after, str_of(name));
    }
}

static int add_steps(struct moves *m, struct err *err)
{
    int rc = 0;
    for (uint32_t target = 0; target < m->all->count && rc == 0; target++) {
        struct new_owner n = {.plan = m->plan, .target = &m->all->of[target]};
        for (uint32_t i = 0; i < m->spread.topic_count && rc == 0; i++)
            rc = prepare_target(m, &m->topics[i], &n, err);
        new_owner_release(&n);
    }
    for (uint32_t i = 0; i < m->spread.topic_count && rc == 0; i++)
        for (uint32_t target = 0; target < m->all->count; target++)
            add_queue_steps(m, &m->topics[i], target);
    return rc;
}

int moves_plan(struct plan *p, const struct inventories *all, const struct move_order *order, struct err *err)
{
    struct moves m = {.plan = p,
                      .all = all,
                      .order = order,
                      .spread = {.group_count = all->count,
                                 .is_target = order->is_target,
                                 .only_evicts = order->evicted != NULL}};
    int rc = add_topics(&m, err);
    if (rc == 0 && m.spread.queues) {
        spread_queues(&m.spread);
        rc = add_steps(&m, err);
    }
    for (uint32_t i = 0; i < m.spread.topic_count; i++)
        static_layout_release(&m.topics[i].layout);
    free(m.topics);
    free(m.spread.queues);
    return rc;
}
