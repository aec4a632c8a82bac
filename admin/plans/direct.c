/* direct.c - turns the arguments of RocketMQ's commands for topics and groups into steps at one broker group. */
#include "admin/plans/direct.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/operations.h"
#include "admin/plans/fields.h"
#include "admin/plans/groups.h"
#include "admin/plans/named.h"
#include "admin/plans/topic_effects.h"
#include "admin/plans/topics.h"
#include "common/base/cut.h"
#include "common/json/json_fields.h"
#include "common/json/json_put.h"
#include "common/protocol/topic_config.h"

static struct step *add_step(struct plan *p, const struct step_kind *kind, struct str name)
{
    ENSURE(p->context.target);
    return named_add_one(p, kind, p->cluster->brokers[0].name, name);
}

/* A running group is told in any case, so it is not asked first. */
static int add_deletion(struct plan *p, const struct step_kind *kind, struct err *err)
{
    struct step *s = add_step(p, kind, json_get_str(p->args, kind->name));
    s->is_before_unknown = !s->is_absent;
    return s->is_absent ? plan_read(p, 0, err) : 0;
}

static bool has_after(const struct step *s)
{
    return s->after;
}

/* ---- the value after a change ---- */

static void change_attribute(struct step *s, char **attributes, struct str key, struct str text)
{
    char *value = NULL;
    if (!str_starts(key, "-"))
        value_set_text(&value, text);
    bool has_sign = str_starts(key, "+") || str_starts(key, "-");
    struct str name = has_sign ? (struct str){key.p + 1, key.len - 1} : key;
    value_set_member(attributes, name, value);
    if (s->kind == &topic_kind)
        share_names_add(&s->named, FIELD_ATTRIBUTE, name);
    free(value);
}

/* `config` is a topic's or group's, and `text` has further changes of attributes. */
static bool names_only_attributes(const struct json *config, struct str text)
{
    for (const struct json *m = config ? config->first : NULL; m; m = m->next)
        if (!str_is(m->key, "topicName") && !str_is(m->key, "groupName") && !str_is(m->key, "attributes"))
            return false;
    return text.p || json_get(config, "attributes");
}

static int set_after(const struct plan *p, struct step *s, const struct json *config, struct str text,
                     struct err *err)
{
    struct json_doc *before = value_parse(s->before);
    bool keeps = s->before && names_only_attributes(config, text);
    bool fits =
        value_set_merged(&s->after, keeps ? json_root(before) : json_get(p->args, "defaults"), config);
    char *attributes = NULL;
    value_set_node(&attributes, json_get(json_root(before), "attributes"));
    for (const struct json *a = json_first(config, "attributes"); a && fits; a = a->next)
        change_attribute(s, &attributes, a->key, json_str(a));
    while (text.len > 0) {
        struct str value = str_cut(&text, ','), key = str_cut(&value, '=');
        change_attribute(s, &attributes, key, value);
    }
    value_set_member(&s->after, STR("attributes"), attributes);
    free(attributes);
    json_free(before);
    return fits ? 0 : err_set(err, ERR_INVALID, "the settings of %s are over 64 KiB", named_name(s));
}

/* ---- lists ---- */

static void put_missing(struct jw *w, const struct json *members, const struct json *present)
{
    for (const struct json *m = members ? members->first : NULL; m; m = m->next) {
        char key[PLAN_NAME_MAX];
        if (!str_copy(m->key, key, sizeof key) || !json_get(present, key)) {
            jw_key_str(w, m->key);
            jw_node(w, m);
        }
    }
}

/* An entry goes to the broker as it was given, with the settings that must not fall back to the broker's defaults. */
static void write_entry(struct jw *w, const struct plan *p, const struct step *s, const struct json *entry)
{
    bool keeps = s->before && names_only_attributes(entry, (struct str){0});
    struct json_doc *before = value_parse(s->before);
    jw_object(w);
    put_missing(w, entry, NULL);
    put_missing(w, keeps ? json_root(before) : json_get(p->args, "defaults"), entry);
    if (s->topic[0] && !s->before)
        jw_put_bool(w, "inheritOrder", topics_may_inherit_order(p, s));
    jw_end_object(w);
    json_free(before);
}

/* The plan has one step for each entry. Those without an `after` are left out. */
static int send_list(struct plan *p, struct remoting_out *q, const char *key, struct err *err)
{
    ENSURE(json_count(json_get(p->args, "list")) == p->count);
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_array(&w, key);
    const struct step *s = p->steps;
    for (const struct json *entry = json_first(p->args, "list"); entry; entry = entry->next, s++)
        if (s->after)
            write_entry(&w, p, s, entry);
    jw_end_array(&w);
    jw_end_object(&w);
    int rc = body.full ? err_set(err, ERR_TOO_LARGE, "the list is too long for one request: do it in parts")
                       : plan_tell(p, p->steps->broker, q, value_text(&body), NULL, err);
    bld_drop(&body);
    return rc;
}

static int read_list(struct plan *p, const struct step_kind *kind, const char *name_key, struct err *err)
{
    for (const struct json *entry = json_first(p->args, "list"); entry; entry = entry->next) {
        struct str name = json_get_str(entry, name_key);
        if (name.len == 0 || name.len > PLAN_NAME_MAX)
            return err_set(err, ERR_INVALID, "%s is missing or too long", name_key);
        add_step(p, kind, name);
    }
    return plan_read(p, 0, err);
}

static void write_all_as(struct plan *p, const struct step_kind *kind)
{
    for (uint32_t i = 0; i < p->count; i++)
        p->steps[i].kind = kind;
}

/* ---- topics ---- */

/* Every key may ask for a route, and our brokers answer when no nameserver is given. */
static int load_route(const struct plan *p, const char *topic, struct route **out, struct err *err)
{
    struct site site = p->context.site;
    struct addresses broker = {.count = 1};
    str_copy(str_of(p->context.target->replicas[0].address), broker.at[0], sizeof broker.at[0]);
    return site_route((struct site){site.asker, site.namesrv->count > 0 ? site.namesrv : &broker}, topic, out,
                      err);
}

/* Scripts create topics with these attributes, and repeat the command for a new broker group. */
static bool names_topic_type(const struct step *s)
{
    struct json_doc *after = value_parse(s->after);
    const struct json *attributes = json_get(json_root(after), "attributes");
    bool does = json_get(attributes, ATTR_MESSAGE_TYPE) || json_get(attributes, ATTR_CLEANUP_POLICY);
    json_free(after);
    return does;
}

/* A change of attributes creates a topic that is new to its cluster. It does not add a group's queues to one that
 * exists, unless it is addressed to that broker or names the topic's type. */
static int check_attributes_create(struct plan *p, const struct step *s, bool *creates, struct err *err)
{
    const struct route_broker *target = p->context.target;
    struct route *route = NULL;
    bool must_ask = s->is_before_unknown || (target->name[0] && plan_may_be_elsewhere(p, s, false));
    int rc = must_ask ? load_route(p, s->topic, &route, err) : ERR_NO_ROUTE;
    bool may_be_here = rc != 0 && rc != ERR_NO_ROUTE, is_elsewhere = fields_count_absent_holders(p, s) > 0;
    for (uint32_t i = 0; rc == 0 && i < route->broker_count; i++) {
        const struct route_broker *b = &route->brokers[i];
        may_be_here |= !target->name[0] || strcmp(b->name, target->name) == 0;
        is_elsewhere |= strcmp(b->name, target->name) != 0 && strcmp(b->cluster, target->cluster) == 0;
    }
    free(route);
    *creates = !is_elsewhere || may_be_here || names_topic_type(s);
    if (s->is_before_unknown && may_be_here)
        return err_set(err, ERR_INVALID,
                       "the key has no permission to read the other settings of topic %s, so they "
                       "cannot be kept: allow it Get, or name them",
                       s->topic);
    if (!*creates)
        plan_warn(p, "topicNotThere");
    return 0;
}

/* The settings that are not given get their defaults, so all are set. */
static void name_all_settings(struct step *s)
{
    static const char *const fields[] = {FIELD_DEFINITION, FIELD_QUEUES,   FIELD_PERM,
                                         FIELD_ORDER,      FIELD_SYS_FLAG, FIELD_FILTER_TYPE};
    for (size_t i = 0; i < sizeof fields / sizeof fields[0]; i++)
        share_names_add(&s->named, fields[i], STR(""));
}

/* It leaves `after` NULL if the group lacks the topic, and is not to get it. */
static int change_topic(struct plan *p, struct step *s, const struct json *config, struct str attributes,
                        int64_t static_queues, struct err *err)
{
    bool is_wanted = s->before || (static_queues == 0 && !topics_is_new_on_retiring(p, s));
    int rc = is_wanted ? set_after(p, s, config, attributes, err) : 0;
    if (rc == 0 && is_wanted && !s->before && names_only_attributes(config, attributes))
        rc = check_attributes_create(p, s, &is_wanted, err);
    if (rc != 0 || !is_wanted) {
        free(s->after);
        s->after = NULL;
        return rc;
    }
    if (!s->before && !p->context.target->name[0]) /* A single group may inherit the order flag. */
        fields_add_named(&s->named, config);
    else if (!names_only_attributes(config, attributes))
        name_all_settings(s);
    char count[I64_TEXT_MAX + 1] = "";
    i64_text(static_queues, count);
    value_set_member(&s->after, STR(STATIC_KEY), count);
    if (json_fields_bool(json_get(config, "order"), false))
        value_set_member(&s->after, STR("order"), "true");
    struct json_doc *after = value_parse(s->after);
    topics_value_of(&s->after, json_root(after));
    json_free(after);
    return rc;
}

static int64_t count_static_queues(struct plan *p, const struct step *s)
{
    return s->before ? topics_static_queues(s->before) : topic_effects_static_queues(p, s);
}

int preview_direct_topic(struct plan *p, struct err *err)
{
    struct step *s = add_step(p, &topic_kind, json_get_str(p->args, "topic"));
    int rc = plan_read(p, 0, err);
    if (rc != 0)
        return rc;
    const struct json *settings = json_get(p->args, "settings");
    struct str attributes = json_get_str(p->args, "attributes");
    int64_t queues = count_static_queues(p, s);
    if (queues > 0 && (json_get_i64(settings, FIELD_READ_QUEUES, queues) != queues ||
                       json_get_i64(settings, FIELD_WRITE_QUEUES, queues) != queues))
        return err_set(err, ERR_INVALID, "%s is static, and has %d queues: only updateStaticTopic adds some",
                       s->topic, (int)queues);
    if (json_get_bool(p->args, "force", false))
        p->resizing = RESIZING_NEVER;
    else if (!s->before || !names_only_attributes(settings, attributes))
        p->resizing = RESIZING_ALWAYS;
    rc = change_topic(p, s, settings, attributes, queues, err);
    plan_keep(p, has_after);
    return rc != 0 ? rc : topics_examine(p, err);
}

int preview_direct_perm(struct plan *p, struct err *err)
{
    struct step *s = add_step(p, &topic_kind, json_get_str(p->args, "topic"));
    int rc = plan_read(p, 0, err);
    if (rc == 0 && s->is_before_unknown)
        return ERR_NO_PERMISSION; /* `err` has the broker's words. */
    if (rc == 0 && s->before)
        rc = topics_change(s, json_get(p->args, "settings"), err);
    plan_keep(p, has_after);
    return rc;
}

static int write_topic_list(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct remoting_out q = request_of(UPDATE_AND_CREATE_TOPIC_LIST);
    if (json_get_bool(p->args, "discard", false))
        remoting_put_bool(&q, "discard", true);
    topics_announce_share(p, run, &q);
    topics_keep_places(p, run, &q);
    int rc = send_list(p, &q, "topicConfigList", err);
    for (uint32_t i = 0; i < count && rc == 0; i++)
        topics_follow_order(p, &run[i]);
    return rc;
}

int preview_direct_topic_list(struct plan *p, struct err *err)
{
    static const struct step_kind kind = {.name = "topic",
                                          .prefix = OBJECT_TOPIC,
                                          .value_of = topics_value_of,
                                          .run_max = UINT32_MAX,
                                          .write = write_topic_list};
    int rc = read_list(p, &topic_kind, "topicName", err);
    struct step *s = p->steps;
    for (const struct json *entry = json_first(p->args, "list"); entry && rc == 0; entry = entry->next, s++) {
        if (count_static_queues(p, s) > 0)
            return err_set(err, ERR_INVALID, "%s is static: change it with topic alter", s->topic);
        rc = change_topic(p, s, entry, (struct str){0}, 0, err);
        s->is_before_unknown &= has_after(s); /* A step that is left out must not be taken for a deletion. */
    }
    rc = rc != 0 ? rc : topics_examine(p, err);
    write_all_as(p, &kind);
    return rc;
}

int preview_direct_delete_topic(struct plan *p, struct err *err)
{
    int rc = add_deletion(p, &topic_kind, err);
    return rc != 0 ? rc : topics_examine(p, err);
}

/* ---- consumer groups ---- */

void direct_write_group(struct jw *w, const struct plan *p)
{
    ENSURE(p->count == 1);
    write_entry(w, p, p->steps, json_first(p->args, "list"));
}

static int write_group(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q;
    request_put_group(&q, s->group);
    /* The broker then keeps the settings that this plan may not have been allowed to read. */
    if (names_only_attributes(json_first(p->args, "list"), (struct str){0}))
        remoting_put_bool(&q, "onlyAttributes", true);
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw w = jw_of(&body);
    direct_write_group(&w, p);
    int rc = plan_tell(p, s->broker, &q, value_text(&body), NULL, err);
    bld_drop(&body);
    return rc;
}

static int write_group_list(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    (void)run;
    (void)count;
    struct remoting_out q = request_of(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP_LIST);
    return send_list(p, &q, "groupConfigList", err);
}

static int change_groups(struct plan *p, const struct step_kind *kind, struct err *err)
{
    int rc = read_list(p, &group_kind, "groupName", err);
    struct step *s = p->steps;
    for (const struct json *entry = json_first(p->args, "list"); entry && rc == 0; entry = entry->next, s++) {
        rc = set_after(p, s, entry, (struct str){0}, err);
        share_names_add(&s->named, FIELD_DEFINITION, STR(""));
        if (!s->is_before_unknown || !names_only_attributes(entry, (struct str){0}))
            continue;
        if (kind->write == write_group_list) /* That request cannot ask the broker to keep them. */
            return err_set(err, ERR_INVALID,
                           "the key has no permission to read the other settings of group %s, so they "
                           "cannot be kept: name them, or use updateSubGroup",
                           s->group);
        plan_warn(p, "groupUnread");
    }
    write_all_as(p, kind);
    return rc;
}

int preview_direct_group(struct plan *p, struct err *err)
{
    static const struct step_kind kind = {.name = "group", .prefix = OBJECT_GROUP, .write = write_group};
    return change_groups(p, &kind, err);
}

int preview_direct_group_list(struct plan *p, struct err *err)
{
    static const struct step_kind kind = {
        .name = "group", .prefix = OBJECT_GROUP, .run_max = UINT32_MAX, .write = write_group_list};
    return change_groups(p, &kind, err);
}

int preview_direct_delete_group(struct plan *p, struct err *err)
{
    p->drops_offsets = json_get_bool(p->args, "offsets", false);
    if (p->drops_offsets && plan_is_absent(p, p->context.target->name))
        plan_warn(p, "offsetsStay");
    return add_deletion(p, &group_kind, err);
}

/* ---- consume modes ---- */

static int write_mode(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q = request_of(SET_MESSAGE_REQUEST_MODE);
    return site_ask_group(p->context.site, p->context.target, &q, str_of(s->after), NULL, err);
}

int preview_direct_mode(struct plan *p, struct err *err)
{
    static const struct step_kind kind = {
        .name = "mode", .of_subjects = true, .is_hidden = true, .write = write_mode};
    if (plan_is_absent(p, p->context.target->name))
        return 0;
    struct str topic = json_get_str(p->args, "topic");
    char object[sizeof OBJECT_TOPIC + PLAN_NAME_MAX];
    snprintf(object, sizeof object, OBJECT_TOPIC "%.*s", (int)topic.len, topic.p);
    struct step *s = add_step(p, &kind, str_of(object));
    share_names_add(&s->named, FIELD_MODE, json_get_str(p->args, "consumerGroup"));
    struct bld body = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&body);
    jw_node(&w, p->args);
    return value_take(&s->after, &body) ? 0 : err_set(err, ERR_INVALID, "the names are too long");
}
