/*
 * lost_group.c - takes a broker group that will never run again out of the topics; see retire.h.
 *
 * An ordered topic's keys move when the nameservers forget the group, or when it leaves an operator's orderTopicConf.
 * So the pause begins before both, and ends when the backlog is consumed and all producers know the new route.
 */
#include "admin/absent.h"
#include "admin/queue_order.h"
#include "admin/scaling/inventory.h"
#include "admin/scaling/outlook.h"
#include "admin/scaling/retire.h"
#include "admin/scaling/retire_steps.h"
#include "admin/static_layout.h"
#include "common/base/mem.h"

struct loss {
    struct plan *plan;
    char name[ROUTE_NAME_MAX];
    bool may_pause;
    struct inventories all;
    struct outlook outlook;
};

/* ---- static topics ---- */

/* A running group shows the chains in which it has a piece, so a queue without a chain has no running owner. */
static void find_pieces(const struct static_layout *l, const char *lost, bool *has_piece, int64_t *length,
                        int64_t *owned)
{
    for (uint32_t id = 0; id < l->mapping.queue_count; id++) {
        const struct static_queue *q = &l->mapping.queues[id];
        *owned += q->count == 0 || strcmp(static_queue_last(q)->broker, lost) == 0;
        for (uint32_t i = 0; i < q->count; i++) {
            if (strcmp(q->pieces[i].broker, lost) == 0) {
                *has_piece = true;
                *length += q->pieces[i].length > 0 ? q->pieces[i].length : 0;
            }
        }
    }
}

/* The lost group cannot be asked what it had. The other groups know only how long its pieces once were. */
static int add_topic(struct outlook *o, struct str name, const char *lost, struct err *err)
{
    struct plan *p = o->plan;
    int64_t length = 0, owned = 0;
    char topic[STATIC_NAME_MAX + 1];
    struct static_layout l;
    bool has_piece = false;
    if (!str_copy(name, topic, sizeof topic))
        return err_set(err, ERR_INVALID, "the name of a static topic is too long");
    int rc = static_layout_load(p->context.site, p->cluster, topic, &l, err);
    find_pieces(&l, lost, &has_piece, &length, &owned);
    outlook_add(o, (struct note){"lostQueues", false, lost, name, .count = owned});
    outlook_add(o, (struct note){"lostPieces", false, lost, name, .count = length});
    for (uint32_t i = 0; i < l.group_count && rc == 0 && (has_piece || owned > 0); i++)
        if (static_config_is_static(static_layout_config(&l, i)))
            retire_add_drop(p, p->cluster->brokers[i].name, name, lost);
    static_layout_release(&l);
    return rc;
}

static int add_static_topics(struct loss *l, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < l->all.count; i++)
        for (const struct json *t = json_first(l->all.of[i].status, "topics"); t && rc == 0; t = t->next)
            if (json_get_bool(t, "static", false) && !inventories_list_earlier(&l->all, i, t->key))
                rc = add_topic(&l->outlook, t->key, l->name, err);
    return rc;
}

/* ---- ordered topics ---- */

/* Returns the topic as the first group lists it that has paused it, or NULL. */
static const struct json *find_paused(const struct loss *l, struct str topic)
{
    for (uint32_t i = 0; i < l->all.count; i++)
        if (inventory_is_paused_for(&l->all.of[i], topic, l->name))
            return inventory_topic(&l->all.of[i], topic);
    return NULL;
}

/* Returns the topic as the first group lists it that has it as an ordinary one, or NULL. */
static const struct json *find_ordinary(const struct loss *l, struct str topic)
{
    for (uint32_t i = 0; i < l->all.count; i++) {
        const struct json *t = inventory_topic(&l->all.of[i], topic);
        if (t && inventory_is_ordinary(t))
            return t;
    }
    return NULL;
}

static void set_pause(struct loss *l, struct str topic, bool pauses)
{
    for (const struct inventory *at = l->all.of; at < l->all.of + l->all.count; at++)
        if (inventory_topic(at, topic) && inventory_is_paused_for(at, topic, l->name) != pauses)
            retire_add_pause(l->plan, at->group->name, topic, l->name, pauses);
}

/* Asks whether the nameservers still list the group as one that is down, and has this topic unless that is empty. */
static int ask_is_listed(const struct loss *l, struct str topic, bool *is_listed, struct err *err)
{
    char text[SITE_TOPIC_MAX];
    struct json_doc *absent = NULL;
    int rc = str_copy(topic, text, sizeof text)
                 ? absent_list(l->plan->context.site, NULL, text, &absent, err)
                 : err_set(err, ERR_INVALID, "the name of a topic is too long");
    *is_listed = false;
    for (const struct json *g = absent ? json_root(absent)->first : NULL; g; g = g->next)
        *is_listed |= str_is(json_get_str(g, "brokerName"), l->name);
    json_free(absent);
    return rc;
}

static int pause_before_removal(struct loss *l, struct err *err)
{
    int rc = 0;
    outlook_add(&l->outlook, (struct note){"removal", true, l->name, .count = 1});
    for (uint32_t i = 0; i < l->all.count; i++)
        for (const struct json *t = json_first(l->all.of[i].status, "topics"); t && rc == 0; t = t->next) {
            bool has_keys = false;
            if (t == find_ordinary(l, t->key) && inventories_have_ordered(&l->all, t->key))
                rc = ask_is_listed(l, t->key, &has_keys, err);
            if (has_keys)
                set_pause(l, t->key, true);
        }
    return rc;
}

static void leave_order(struct loss *l, struct str topic)
{
    if (!find_ordinary(l, topic))
        retire_add_order_change(l->plan, l->name, topic);
    else if (l->may_pause)
        set_pause(l, topic, true);
    else
        outlook_add(&l->outlook, (struct note){"staysInOrder", false, l->name, topic, .count = 1});
}

/* Java's producers would go on choosing the lost queues. The steps serve all nameservers, so the first one that calls
 * for any is enough for this plan. Brokers that answer in a nameserver's place keep no orders. */
static int leave_orders(struct loss *l, struct err *err)
{
    struct site site = l->plan->context.site;
    for (uint32_t i = 0, steps = l->plan->count; i < site.namesrv->count; i++) {
        struct json_doc *orders;
        int rc = queue_orders_load(site, site.namesrv->at[i], &orders, err);
        if (rc == ERR_NOT_FOUND || rc == ERR_UNSUPPORTED)
            continue;
        if (rc != 0)
            return err_set(err, ERR_AGAIN, "nameserver %s may still list %s in an orderTopicConf: %s",
                           site.namesrv->at[i], l->name, err->text);
        for (const struct json *t = l->plan->count == steps ? site_first(orders, "table") : NULL; t;
             t = t->next)
            if (queue_order_lists(t->text, l->name) && !find_paused(l, t->key))
                leave_order(l, t->key);
        json_free(orders);
    }
    return 0;
}

/* Completes a pause that was interrupted, and notes what it waits for. */
static int drain(struct loss *l, struct str topic, bool *is_drained, struct err *err)
{
    uint32_t steps = l->plan->count, waits = l->outlook.waits;
    int rc = 0;
    set_pause(l, topic, true);
    outlook_add(&l->outlook, (struct note){"paused", false, l->name, topic, .count = 1});
    for (uint32_t i = 0; i < l->all.count && rc == 0; i++)
        rc = outlook_add_parked(&l->outlook, &l->all.of[i], &topic, 1, err);
    rc = rc != 0 ? rc : outlook_add_topic(&l->outlook, &l->all, topic, err);
    *is_drained = rc == 0 && l->plan->count == steps && l->outlook.waits == waits;
    return rc;
}

/* The topics that are drained share one wait for the route poll. The others do not hold them up. */
static int end_pauses(struct loss *l, int64_t poll_ms, struct err *err)
{
    struct str *drained = NULL;
    uint32_t count = 0, cap = 0;
    int rc = 0;
    for (uint32_t i = 0; i < l->all.count; i++)
        for (const struct json *t = json_first(l->all.of[i].status, "topics"); t && rc == 0; t = t->next) {
            bool is_drained = false;
            if (t == find_paused(l, t->key))
                rc = drain(l, t->key, &is_drained, err);
            if (is_drained) {
                drained = mem_grow(drained, count, &cap, sizeof *drained);
                drained[count++] = t->key;
                retire_add_order_change(l->plan, l->name, t->key);
            }
        }
    if (count > 0)
        retire_add_route_poll(l->plan, l->name, poll_ms);
    for (uint32_t i = 0; i < count; i++) {
        retire_add_drain_check(l->plan, l->name, drained[i], inventories_count_stored(&l->all, drained[i]));
        set_pause(l, drained[i], false);
    }
    free(drained);
    return rc;
}

/* ---- the plan ---- */

/* The static topics have a plan of their own, so that nothing about ordered topics can hold them up. */
static int give_up(struct loss *l, int64_t poll_ms, struct err *err)
{
    int rc = add_static_topics(l, err);
    if (rc != 0 || l->plan->count > 0)
        return rc;
    rc = leave_orders(l, err);
    return rc != 0 ? rc : end_pauses(l, poll_ms, err);
}

int preview_drop_lost_group(struct plan *p, struct err *err)
{
    struct loss l = {.plan = p, .may_pause = json_get_bool(p->args, "pauseSends", false)};
    if (!str_copy(json_get_str(p->args, "broker"), l.name, sizeof l.name) || !l.name[0])
        return err_set(err, ERR_INVALID, "broker: the name of a broker group is wanted");
    if (route_find(p->cluster, l.name))
        return err_set(err, ERR_INVALID, "broker group %s is running, so retire it without --lost", l.name);
    int64_t poll_ms;
    bool only_pauses = false;
    if (retire_read_poll(p, &poll_ms, err) != 0 ||
        (l.may_pause && ask_is_listed(&l, STR(""), &only_pauses, err) != 0))
        return err->code;
    if (!only_pauses && absent_check(p->context.site, NULL, NULL, err) != 0)
        return err_set(err, ERR_INVALID,
                       "%s; run cleanBrokerMetadata first for one that is lost, and before that --lost "
                       "--pauseSends if it had ordered topics",
                       err->text);
    outlook_begin(&l.outlook, p);
    int rc = inventories_load_running(p->context.site, p->cluster, INVENTORY_ALL, &l.all, err);
    if (rc == 0)
        rc = only_pauses ? pause_before_removal(&l, err) : give_up(&l, poll_ms, err);
    outlook_end(&l.outlook, l.outlook.waits > 0 ? RETIREMENT_CLOSED : RETIREMENT_RETIRED);
    inventories_release(&l.all);
    return rc;
}

/* ---- before the nameservers forget the group ---- */

/* The route keeps no queues of a group that was retired, so no keys move with that. */
static int ask_has_keys(const struct loss *l, struct str topic, bool *has_keys, struct err *err)
{
    struct json_doc *route;
    struct remoting_out q = request_with(GET_ROUTEINFO_BY_TOPIC, "topic", topic);
    int rc = site_namesrv_json(l->plan->context.site, &q, &route, err);
    *has_keys = route && json_get_i64(json_get(json_root(route), "absentQueues"), l->name, 0) > 0;
    json_free(route);
    return rc;
}

static bool is_paused_everywhere(const struct loss *l, struct str topic)
{
    for (const struct inventory *at = l->all.of; at < l->all.of + l->all.count; at++)
        if (inventory_topic(at, topic) && !inventory_is_paused_for(at, topic, l->name))
            return false;
    return true;
}

static int check_topic_keeps_order(struct loss *l, struct str topic, struct err *err)
{
    bool has_keys;
    int rc = ask_has_keys(l, topic, &has_keys, err);
    if (has_keys)
        rc = outlook_add_topic(&l->outlook, &l->all, topic, err);
    if (rc != 0 || l->outlook.waits == 0)
        return rc;
    return err_set(err, ERR_INVALID,
                   "the keys of %.*s would move and overtake its backlog; first run retireGroup -g %s --lost "
                   "--pauseSends",
                   (int)topic.len, topic.p, l->name);
}

int retire_check_removal(struct site site, const char *name, struct err *err)
{
    struct plan p = {.context.site = site};
    struct loss l = {.plan = &p};
    bool is_listed = false;
    int rc = str_copy(str_of(name), l.name, sizeof l.name) ? ask_is_listed(&l, STR(""), &is_listed, err) : 0;
    if (!is_listed || (rc = site_brokers(site, &p.cluster, err)) != 0)
        return rc;
    outlook_begin(&l.outlook, &p);
    rc = inventories_load_running(site, p.cluster, INVENTORY_ALL, &l.all, err);
    for (uint32_t i = 0; i < l.all.count; i++)
        for (const struct json *t = json_first(l.all.of[i].status, "topics"); t && rc == 0; t = t->next)
            if (t == find_ordinary(&l, t->key) && inventories_have_ordered(&l.all, t->key) &&
                !is_paused_everywhere(&l, t->key))
                rc = check_topic_keeps_order(&l, t->key, err);
    outlook_end(&l.outlook, RETIREMENT_CLOSED);
    inventories_release(&l.all);
    free(p.outlook);
    free(p.cluster);
    return rc;
}
