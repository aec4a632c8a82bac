/* topic_effects.c - examines the steps that change or delete topics, and gives the plan its counts and warnings. */
#include "admin/plans/topic_effects.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/plans/deletion.h"
#include "admin/plans/fields.h"
#include "admin/static_layout.h"

/* ---- queues ---- */

static bool is_ordered(const char *value)
{
    struct json_doc *doc = value_parse(value);
    bool is_fifo = str_is(json_get_str(json_get(json_root(doc), "attributes"), "message.type"), "FIFO");
    json_free(doc);
    return is_fifo || value_member(value, "order");
}

bool topic_effects_resize(const struct plan *p, const struct step *s, struct resize_order *out)
{
    ENSURE(s->after);
    *out = (struct resize_order){
        .topic = s->topic,
        .read_queues = value_member(s->after, "readQueueNums"),
        .write_queues = value_member(s->after, "writeQueueNums"),
        .grace_ms = json_get_i64(p->context.target ? p->args : NULL, "graceMs", RESIZE_GRACE_MS),
        /* If a change has kept the order, so does the way back. */
        .keep_order = json_get_bool(p->args, "keepOrder", false) || plan_undoes_warning(p, "keepsOrder"),
        .becomes_ordered = is_ordered(s->after) && !is_ordered(s->before),
        .discards = json_get_bool(p->args, "discard", false)};
    if (p->resizing != RESIZING_IF_CHANGED)
        return p->resizing == RESIZING_ALWAYS && value_member(s->after, STATIC_KEY) == 0;
    return s->before && (out->read_queues != value_member(s->before, "readQueueNums") ||
                         out->write_queues != value_member(s->before, "writeQueueNums"));
}

static int ask_resize(struct plan *p, const struct step *s, struct resize_order order,
                      struct resize_view *out, struct err *err)
{
    struct site site = p->context.site;
    struct route *route = NULL;
    int rc = ask_route(site.asker, site.namesrv, s->topic, &route, err);
    if (rc != 0 && !p->context.target)
        return rc;
    order.broker_count = rc == 0 ? route->broker_count + fields_count_absent_holders(p, s) : 0;
    free(route);
    rc = resize_check(site, route_find(p->cluster, s->broker), &order, out, err);
    if (!p->context.target)
        return rc;
    if (rc == ERR_INVALID)
        return err_set(err, rc, "%s; --force does it anyway", err->text);
    if (rc == 0 && out->ordered && order.broker_count == 0)
        return err_set(err, ERR_INVALID,
                       "keeping the order of keys wants -n, to see which brokers have the topic");
    /* A key that may only create a topic is denied this question. The broker checks the change itself again. */
    return order.broker_count > 0 || order.keep_order ? rc : 0;
}

/* Returns true if the step adds a group to a topic that has ordered messages elsewhere. Only their broker knows of
 * orderly consumers, so it is asked whether a resize would have to keep the order. */
static bool extends_ordered_topic(const struct plan *p, const struct step *s)
{
    struct site site = p->context.site;
    struct route *route = NULL;
    struct err ignored; /* A warning must not make the change fail. */
    if (s->before || s->is_before_unknown || p->is_topic_new || site.namesrv->count == 0 ||
        ask_route(site.asker, site.namesrv, s->topic, &route, &ignored) != 0)
        return false;
    struct resize_order doubled = {.topic = s->topic, .becomes_ordered = is_ordered(s->after)};
    struct resize_view view = {0};
    for (uint32_t i = 0; i < route->broker_count && !view.ordered; i++) {
        const struct route_broker *holder = &route->brokers[i];
        doubled.write_queues = 2 * (int64_t)holder->write_queues;
        doubled.read_queues = 2 * (int64_t)holder->read_queues;
        if (resize_check(site, holder, &doubled, &view, &ignored) != 0)
            view.ordered = doubled.becomes_ordered;
    }
    free(route);
    return view.ordered;
}

static int examine_queues(struct plan *p, const struct step *s, struct err *err)
{
    struct resize_order after;
    struct resize_view view = {0};
    int rc = topic_effects_resize(p, s, &after) && !s->is_absent ? ask_resize(p, s, after, &view, err) : 0;
    int64_t reads = value_member(s->before, "readQueueNums"),
            writes = value_member(s->before, "writeQueueNums");
    if (after.read_queues == reads && after.write_queues == writes)
        return rc;
    if (after.read_queues < after.write_queues)
        plan_warn(p, "queuesUnread");
    /* The broker has looked, and the queues that go are empty. */
    bool is_harmless = view.read_queues > 0 && !view.retires;
    if (s->is_absent && after.read_queues < reads)
        plan_warn(p, "readQueuesStay");
    else if (view.retires || (after.read_queues < reads && !is_harmless))
        plan_warn(p, view.retires ? "retires" : "queuesUnread");
    if (s->before && after.write_queues != writes)
        plan_warn(p, view.ordered ? "keepsOrder" : "keysMove");
    if (rc == 0 && extends_ordered_topic(p, s))
        plan_warn(p, "keysChangeGroup");
    return rc;
}

/* ---- static topics ---- */

int64_t topic_effects_static_queues(const struct plan *p, const char *topic)
{
    struct static_layout layout;
    struct err ignored; /* The plan needs only its own groups. */
    (void)!static_layout_of_topic(p->context.site, topic, &layout, &ignored);
    int64_t count = layout.mapping.queue_count;
    static_layout_release(&layout);
    return count;
}

/* Only updateStaticTopic creates a static topic or changes its queues. A group that lacks the topic is passed over, and
 * never gets an ordinary one of its name. */
static int examine_static(struct plan *p, struct step *s, struct err *err)
{
    int64_t wanted = value_member(s->after, STATIC_KEY), present = value_member(s->before, STATIC_KEY);
    if (!s->after && present > 0 && json_get_str(p->args, "broker").len > 0)
        return err_set(err, ERR_INVALID, "%s is static, and can be deleted only on all broker groups",
                       s->topic);
    if (!s->before)
        present = topic_effects_static_queues(p, s->topic);
    if (s->after && wanted == 0 && present > 0)
        return err_set(err, ERR_EXISTS, "%s is a static topic, and cannot become an ordinary one", s->topic);
    if (s->after && wanted != present)
        return err_set(err, ERR_INVALID,
                       "%s is to be static: first run mqadmin updateStaticTopic -t %s -qn %d", s->topic,
                       s->topic, (int)wanted);
    if (!s->before && wanted > 0)
        value_set(&s->after, NULL);
    return 0;
}

/* ---- messages ---- */

static int assess_deletion(struct plan *p, const struct step *s, const struct deletion *d, struct err *err)
{
    if (d->cause == DELETION_RETENTION)
        plan_warn(p, "retentionShorter");
    if (d->cause != DELETION_QUEUES && d->messages != 0)
        plan_warn(p, d->cause == DELETION_TOPIC ? "messagesLost" : "messagesExpire");
    if (d->cause != DELETION_QUEUES || d->kept <= 0)
        return 0;
    plan_warn(p, "keptDiscarded");
    if (json_get_bool(p->args, "discard", false))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "the topic's policy keeps %" PRId64
        " messages in the queues that would go, and --discard gives them up. "
        "To save them, first lower only the write queues and run mqrecover restore-topic --carry (%s on %s)",
        d->kept, s->topic, s->broker);
}

static int examine_messages(struct plan *p, struct step *s, struct err *err)
{
    struct json_doc *before = value_parse(s->before), *after = value_parse(s->after);
    const struct json *had = json_get(json_root(before), "attributes"),
                      *gets = json_get(json_root(after), "attributes");
    if (str_is(json_get_str(gets, "queue.type"), "BatchCQ") &&
        !str_is(json_get_str(had, "queue.type"), "BatchCQ"))
        plan_warn(p, "batchQueue");
    int64_t queues = json_get_i64(json_root(after), "readQueueNums", 0);
    struct deletion whole = {.topic = str_of(s->topic), .has_policy = deletion_has_policy(had)};
    struct deletion list[] = {whole, whole};
    uint32_t count = s->after ? 0 : 1;
    if (s->after && !s->is_absent && queues < json_get_i64(json_root(before), "readQueueNums", 0)) {
        list[count].cause = DELETION_QUEUES;
        list[count++].from_queue = queues;
    }
    if (s->after && (s->before || s->is_before_unknown) && deletion_may_shorten(had, gets)) {
        list[count].cause = DELETION_RETENTION;
        list[count++].reserve_time = deletion_reserve_time(gets);
    }
    int rc = 0;
    for (uint32_t i = 0; i < count && rc == 0; i++) {
        rc = deletion_ask(p, s->broker, &list[i], 1, err);
        rc = rc != 0 ? rc : assess_deletion(p, s, &list[i], err);
    }
    deletion_record(s, list, count);
    free(list[0].readers);
    free(list[1].readers);
    json_free(before);
    json_free(after);
    return rc;
}

static bool has_effect(const struct step *s)
{
    return s->before || s->after || s->is_before_unknown;
}

int topic_effects_examine(struct plan *p, struct step *s, struct err *err)
{
    int rc = 0;
    if (has_effect(s) && !p->context.target) /* direct.c makes no step that this would refuse. */
        rc = examine_static(p, s, err);
    if (rc == 0 && has_effect(s))
        rc = examine_messages(p, s, err);
    return rc == 0 && s->after ? examine_queues(p, s, err) : rc;
}
