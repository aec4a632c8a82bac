/* static_topics.c - plans that create, remap and rebalance static topics; see static_topics.h. */
#include "admin/scaling/static_topics.h"

#include "admin/operations.h"
#include "admin/plans/named.h"
#include "admin/plans/topics.h"
#include "admin/scaling/moves.h"
#include "admin/static_layout.h"
#include "common/base/cut.h"

/* What the three previews begin with. */
struct survey {
    struct inventories all;
    struct static_layout layout; /* of the topic, if one is named */
    struct move_order order;
    char topic[STATIC_NAME_MAX + 1];
};

static int survey_load(struct plan *p, bool needs_topic, struct survey *s, struct err *err)
{
    struct str topic = json_get_str(p->args, "topic");
    *s = (struct survey){0};
    if (!str_copy(topic, s->topic, sizeof s->topic) ||
        ((needs_topic || json_get(p->args, "topic")) && topic.len == 0))
        return err_set(err, ERR_INVALID, "topic: a name of 1 to %u bytes is wanted", STATIC_NAME_MAX);
    s->order.topic = topic.len > 0 ? s->topic : NULL;
    int rc = inventories_load(p->context.site, p->cluster, INVENTORY_STATIC, &s->all, err);
    return rc != 0 || topic.len == 0
               ? rc
               : static_layout_load(p->context.site, p->cluster, s->topic, &s->layout, err);
}

static void survey_release(struct survey *s)
{
    inventories_release(&s->all);
    static_layout_release(&s->layout);
}

static int need_static(const struct survey *s, struct err *err)
{
    if (!s->order.topic || s->layout.mapping.queue_count > 0)
        return 0;
    return err_set(err, ERR_NOT_FOUND,
                   "there is no static topic %s; updateStaticTopic creates or converts one", s->topic);
}

/* Returns how many groups it has made targets. */
static uint32_t choose_cluster(struct survey *s, struct str cluster)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < s->all.count; i++) {
        bool is_meant =
            str_is(cluster, s->all.of[i].group->cluster) && s->all.of[i].phase == RETIREMENT_ACTIVE;
        s->order.is_target[i] |= is_meant;
        count += is_meant;
    }
    return count;
}

static int choose_group(struct survey *s, struct str name, struct err *err)
{
    for (uint32_t i = 0; i < s->all.count; i++) {
        if (str_is(name, s->all.of[i].group->name)) {
            s->order.is_target[i] = true;
            return inventory_check_target(&s->all.of[i], err);
        }
    }
    return err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker group named %.*s", (int)name.len,
                   name.p);
}

static int refuse_cluster(struct str name, struct err *err)
{
    return err_set(err, ERR_NOT_FOUND, "no nameserver knows a cluster named %.*s with a group that stays",
                   (int)name.len, name.p);
}

static bool names_targets(const struct plan *p)
{
    return json_get_str(p->args, "brokers").len > 0 || json_get_str(p->args, "clusters").len > 0;
}

static int choose_targets(const struct plan *p, struct survey *s, struct err *err)
{
    int rc = names_targets(p) ? 0 : err_set(err, ERR_INVALID, "brokers or clusters must be named");
    for (struct str list = json_get_str(p->args, "brokers"); list.len > 0 && rc == 0;)
        rc = choose_group(s, str_trim(str_cut(&list, ',')), err);
    for (struct str list = json_get_str(p->args, "clusters"); list.len > 0 && rc == 0;) {
        struct str name = str_trim(str_cut(&list, ','));
        rc = choose_cluster(s, name) > 0 ? 0 : refuse_cluster(name, err);
    }
    return rc;
}

/* ---- updateStaticTopic ---- */

/* Sets *holder to the group that has an ordinary topic of this name, if there is one. */
static int find_ordinary(const struct survey *s, const struct inventory **holder, struct err *err)
{
    *holder = NULL;
    for (uint32_t i = 0; i < s->all.count; i++) {
        const struct json *config = static_layout_config(&s->layout, i);
        if (!config || static_config_is_static(config))
            continue;
        if (*holder || s->layout.mapping.queue_count > 0)
            return err_set(
                err, ERR_EXISTS,
                "%s is an ordinary topic on broker group %s, and lies on other groups too: only a topic on "
                "one group can be converted",
                s->topic, s->all.of[i].group->name);
        *holder = &s->all.of[i];
    }
    return 0;
}

/* Clients file their own offsets under the broker's name, which changes. So they would begin at the end. */
static int check_readers(struct plan *p, const struct survey *s, const struct inventory *holder,
                         struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_with(GET_READERS, "topic", str_of(s->topic));
    int rc = plan_ask_json(p, holder->group->name, &q, STR(""), &doc, err);
    const struct json *reader = site_first(doc, "readers");
    if (reader) {
        struct str group = json_get_str(reader, "group");
        rc = err_set(err, ERR_INVALID,
                     "group %.*s keeps its own offsets and would skip messages: stop it and the producers, "
                     "and run releaseReader",
                     (int)group.len, group.p);
    }
    json_free(doc);
    return rc;
}

/* Each key must stay in its queue, so the queues keep their place and number. */
static int choose_conversion(struct plan *p, struct survey *s, const struct inventory *holder,
                             struct err *err)
{
    uint32_t place = (uint32_t)(holder - s->all.of);
    struct topic_config config = topic_config_of(static_layout_config(&s->layout, place), 0);
    if (!json_get_bool(p->args, "convert", false))
        return err_set(err, ERR_EXISTS,
                       "%s is an ordinary topic on broker group %s; --convert makes it static", s->topic,
                       holder->group->name);
    if (config.read_queues != s->order.queue_count || config.write_queues != s->order.queue_count)
        return err_set(err, ERR_INVALID,
                       "%s has %d read and %d write queues; a conversion must keep both numbers", s->topic,
                       (int)config.read_queues, (int)config.write_queues);
    int rc = names_targets(p) ? choose_targets(p, s, err) : 0;
    if (rc == 0 && names_targets(p) && !s->order.is_target[place])
        return err_set(err, ERR_INVALID, "%s is converted where it lies, on broker group %s", s->topic,
                       holder->group->name);
    memset(s->order.is_target, 0, sizeof s->order.is_target);
    s->order.is_target[place] = true;
    plan_warn(p, "converts");
    return rc != 0 ? rc : check_readers(p, s, holder, err);
}

static int check_creation(struct plan *p, const struct survey *s, struct err *err)
{
    uint32_t before = s->layout.mapping.queue_count;
    char name[sizeof s->topic];
    if (s->order.queue_count < before)
        return err_set(err, ERR_INVALID, "static topic %s has %u queues, and cannot have fewer", s->topic,
                       before);
    if (before > 0 && s->order.queue_count > before)
        plan_warn(p, "keysMove");
    return named_check_new(&(struct step){.kind = &topic_kind, .topic = memcpy(name, s->topic, sizeof name)},
                           MODEL_TOPIC, err);
}

int preview_update_static_topic(struct plan *p, struct err *err)
{
    struct survey s;
    const struct inventory *holder = NULL;
    int64_t queues = 0;
    int rc = survey_load(p, true, &s, err);
    rc = rc != 0 ? rc : plan_number(p, "queues", 1, STATIC_QUEUES_MAX, &queues, err);
    s.order.queue_count = (uint32_t)queues;
    rc = rc != 0 ? rc : check_creation(p, &s, err);
    rc = rc != 0 ? rc : find_ordinary(&s, &holder, err);
    if (rc == 0 && !holder && json_get_bool(p->args, "convert", false)) /* A repetition has nothing to do. */
        rc = s.layout.mapping.queue_count == queues
                 ? 0
                 : err_set(err, ERR_NOT_FOUND, "there is no ordinary topic %s to convert", s.topic);
    else if (rc == 0)
        rc = holder ? choose_conversion(p, &s, holder, err) : choose_targets(p, &s, err);
    if (rc == 0 && memchr(s.order.is_target, true, sizeof s.order.is_target))
        rc = moves_plan(p, &s.all, &s.order, err);
    survey_release(&s);
    return rc;
}

/* ---- remappingStaticTopic and rebalance ---- */

int preview_remap_static_topic(struct plan *p, struct err *err)
{
    struct survey s;
    int rc = survey_load(p, true, &s, err);
    rc = rc != 0 ? rc : need_static(&s, err);
    rc = rc != 0 ? rc : choose_targets(p, &s, err);
    rc = rc != 0 ? rc : moves_plan(p, &s.all, &s.order, err);
    survey_release(&s);
    return rc;
}

static bool is_first_of_cluster(const struct route *groups, uint32_t place)
{
    for (uint32_t i = 0; i < place; i++)
        if (strcmp(groups->brokers[i].cluster, groups->brokers[place].cluster) == 0)
            return false;
    return true;
}

int preview_rebalance(struct plan *p, struct err *err)
{
    struct survey s;
    struct str wanted = json_get_str(p->args, "cluster");
    bool is_found = false;
    if (json_get(p->args, "cluster") && plan_name(p, "cluster", &wanted, err) != 0)
        return ERR_INVALID;
    int rc = survey_load(p, false, &s, err);
    rc = rc != 0 ? rc : need_static(&s, err);
    s.order.by_load = true;
    for (uint32_t i = 0; i < s.all.count && rc == 0; i++) {
        s.order.cluster = s.all.of[i].group->cluster;
        memset(s.order.is_target, 0, sizeof s.order.is_target);
        if (!is_first_of_cluster(p->cluster, i) || (wanted.len > 0 && !str_is(wanted, s.order.cluster)) ||
            choose_cluster(&s, str_of(s.order.cluster)) == 0)
            continue;
        is_found = true;
        rc = moves_plan(p, &s.all, &s.order, err);
    }
    survey_release(&s);
    return rc == 0 && !is_found && wanted.len > 0 ? refuse_cluster(wanted, err) : rc;
}
