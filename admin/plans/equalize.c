/* equalize.c - turns a group's list of differences into changes, judges their effects, and shares them. */
#include "admin/plans/equalize.h"

#include "admin/catalogue_status.h"
#include "admin/plans/deletion.h"
#include "admin/retention.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/protocol/lite.h"
#include "common/protocol/reserve_time.h"

/* They are shared in this order, because a user without its roles is disabled. */
static const char *const kinds[] = {"Role:", "User:", OBJECT_QUOTA, OBJECT_GROUP, OBJECT_TOPIC};
#define KINDS (sizeof kinds / sizeof *kinds)

/* ---- the arguments ---- */

static int check_arguments(struct plan *p, struct err *err)
{
    for (const struct json *node = json_first(p->args, "names"); node; node = node->next) {
        struct str name = json_str(node);
        bool has_kind = false;
        for (size_t i = 0; i < KINDS; i++)
            has_kind |= str_starts(name, kinds[i]) && name.len > strlen(kinds[i]);
        if (!has_kind)
            return err_set(err, ERR_INVALID,
                           "\"%.*s\" must be Topic:, Group:, Quota:, User: or Role: followed by a name",
                           (int)name.len, name.p);
    }
    return 0;
}

static bool is_selected(const struct plan *p, struct str object)
{
    const struct json *first = json_first(p->args, "names");
    for (const struct json *node = first; node; node = node->next) {
        struct str name = json_str(node);
        ENSURE(name.len > 0);
        size_t stem = name.len - 1;
        if (name.p[stem] == '*' ? object.len >= stem && memcmp(object.p, name.p, stem) == 0
                                : str_eq(object, name))
            return true;
    }
    return !first;
}

static int ask_source(struct equalization *e, struct err *err)
{
    struct site site = e->plan->context.site;
    struct str from = json_get_str(e->plan->args, "from");
    char name[ROUTE_NAME_MAX];
    e->source = str_copy(from, name, sizeof name) ? route_find(e->plan->cluster, name) : NULL;
    if (!e->source)
        return err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker group named %.*s", (int)from.len,
                       from.p);
    int rc = catalogue_status_load(site, e->source, true, &e->status, err);
    if (rc != 0)
        return rc == ERR_UNSUPPORTED ? err_set(err, rc, "the release of %s has no catalogue", name) : rc;
    struct str obstacle = json_get_str(json_root(e->status), "obstacle");
    if (obstacle.len > 0)
        return err_set(err, ERR_UNSUPPORTED, "%s shares nothing: %.*s", name, (int)obstacle.len, obstacle.p);
    return catalogue_differences_load(site, e->source, e->status, &e->differences, err);
}

/* ---- topics ---- */

static struct str reserve_time_of(struct str value)
{
    return str_is(value, VALUE_UNSET) ? STR("-1") : value;
}

/* Returns why the member cannot be given this reserve.time, or NULL. */
static const char *retention_obstacle(struct equalization *e, const struct equalize_change *c)
{
    struct remoting_out q;
    struct json_doc *info;
    struct err ignored;
    char member[ROUTE_NAME_MAX];
    remoting_request(&q, REMOTING_JSON, GET_BROKER_RUNTIME_INFO, 0, false);
    if (!str_copy(c->member, member, sizeof member) ||
        plan_ask_json(e->plan, member, &q, STR(""), &info, &ignored) != 0)
        return "a group does not answer, so its messages cannot be counted";
    bool has_archive = json_get(json_get(json_root(info), "table"), "archiveUrl") != NULL;
    json_free(info);
    return has_archive || str_is(c->after, VALUE_UNSET) ? NULL : "a group has no archive";
}

static int judge_retention(struct equalization *e, struct equalize_change *c, struct err *err)
{
    static const struct step_kind kind = {.name = "retention"};
    struct deletion d = {
        .topic = c->object, .cause = DELETION_RETENTION, .reserve_time = reserve_time_of(c->after)};
    int64_t before = topic_reserve_minutes(reserve_time_of(c->before));
    if (!deletion_minutes_may_shorten(before, topic_reserve_minutes(d.reserve_time)))
        return 0;
    char member[ROUTE_NAME_MAX];
    ENSURE(str_copy(c->member, member, sizeof member));
    (void)str_cut(&d.topic, ':');
    d.has_policy = before != RESERVE_DEFAULT;
    int rc = deletion_ask(e->plan, member, &d, 1, err);
    deletion_record(plan_add(e->plan, &kind, member, d.topic, STR("")), &d, 1);
    free(d.readers);
    c->effect = EQUALIZE_SHORTENS;
    e->discards |= d.messages != 0;
    return rc;
}

static int judge_topic(struct equalization *e, struct equalize_change *c, struct err *err)
{
    int64_t before, after;
    if (str_is(c->setting, FIELD_RESERVE_TIME))
        return judge_retention(e, c, err);
    if (!str_to_i64(c->before, &before) || !str_to_i64(c->after, &after))
        return 0;
    if (str_is(c->setting, FIELD_PERM) && (before & ~after & PERM_READ))
        c->remark = "its messages can no longer be read";
    else if (str_is(c->setting, FIELD_PERM) && ((before ^ after) & PERM_WRITE))
        c->remark = "keys may move to other queues";
    if (str_is(c->setting, FIELD_ATTRIBUTE ATTR_LITE_EXPIRATION) && after > 0 &&
        (before <= 0 || after < before)) {
        c->effect = EQUALIZE_SHORTENS;
        c->remark = "the lite topics that expire are not counted";
        e->discards = true;
    }
    return 0;
}

/* ---- the plan ---- */

static const struct json *value_on(const struct json *row, const char *member)
{
    for (const struct json *value = json_first(row, "values"); value; value = value->next)
        for (const struct json *m = json_first(value, "members"); m; m = m->next)
            if (str_is(json_str(m), member))
                return value;
    return NULL;
}

static bool deletes_object(const struct equalize_change *c)
{
    return str_is(c->setting, SETTING_EXISTS) && str_is(c->after, "false");
}

static void add_changes(struct equalization *e, const struct json *row, const struct json *own)
{
    struct equalize_change c = {.object = json_get_str(row, "object"),
                                .setting = json_get_str(row, "setting"),
                                .after = own ? json_get_str(own, "value") : STR(""),
                                .remark = ""};
    bool deletes = deletes_object(&c) || (str_starts(c.setting, FIELD_RULE) && str_is(c.after, VALUE_UNSET));
    for (const struct json *value = json_first(row, "values"); value; value = value->next) {
        c.before = json_get_str(value, "value");
        c.effect = json_get_bool(value, "widens", false) ? EQUALIZE_WIDENS
                   : deletes                             ? EQUALIZE_DELETES
                                                         : EQUALIZE_CHANGES;
        for (const struct json *m = json_first(value, "members"); m && value != own; m = m->next) {
            c.member = json_str(m);
            e->changes = mem_grow(e->changes, e->count, &e->cap, sizeof c);
            e->changes[e->count++] = c;
        }
    }
}

/* A setting is shared with all members or with none. */
static int plan_setting(struct equalization *e, const struct json *row, struct err *err)
{
    const struct json *own = value_on(row, e->source->name);
    struct str setting = json_get_str(row, "setting");
    const char *obstacle = own ? NULL : "the source does not have it";
    uint32_t first = e->count;
    add_changes(e, row, own);
    if (str_is(setting, SETTING_STATIC) || str_is(setting, SETTING_CLEANUP_POLICY))
        obstacle = "it is set when a topic is created";
    if (str_is(json_get_str(row, "object"), OBJECT_RETENTION))
        obstacle = "change it with updateBrokerConfig, or in broker.conf";
    for (uint32_t i = first; i < e->count && !obstacle && str_is(setting, FIELD_RESERVE_TIME); i++)
        obstacle = retention_obstacle(e, &e->changes[i]);
    int rc = 0;
    for (uint32_t i = first; i < e->count && rc == 0; i++) {
        struct equalize_change *c = &e->changes[i];
        if (obstacle) {
            c->effect = EQUALIZE_STAYS;
            c->remark = obstacle;
        } else if (str_starts(c->object, OBJECT_TOPIC)) {
            rc = judge_topic(e, c, err);
        }
    }
    return rc;
}

int equalize_plan(const struct plan_context *context, struct str args, struct equalization *out,
                  struct err *err)
{
    *out = (struct equalization){0};
    int rc = plan_make(context, check_arguments, args, &out->plan, err);
    rc = rc != 0 ? rc : ask_source(out, err);
    for (const struct json *row = site_first(out->differences, "differences"); row && rc == 0;
         row = row->next) {
        const struct equalize_change *last = out->count > 0 ? &out->changes[out->count - 1] : NULL;
        struct str object = json_get_str(row, "object");
        bool is_deleted = last && deletes_object(last) && str_eq(last->object, object);
        if (!is_deleted && is_selected(out->plan, object) &&
            !str_is(json_get_str(row, "setting"), SETTING_DISABLED))
            rc = plan_setting(out, row, err);
    }
    return rc;
}

/* ---- applying ---- */

/* Of a topic only the named settings are shared, and so never its existence or its queues. */
static uint32_t list_objects(const struct equalization *e, const char *kind, bool deletes,
                             struct share_object *list)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < e->count; i++) {
        const struct equalize_change *c = &e->changes[i];
        bool is_topic = str_starts(c->object, OBJECT_TOPIC);
        if (c->effect == EQUALIZE_STAYS || !str_starts(c->object, kind) || deletes_object(c) != deletes ||
            (is_topic && deletes))
            continue;
        if (count == 0 || !str_is(c->object, list[count - 1].name))
            list[count++] = (struct share_object){.prefix = "", .name = mem_copy(c->object.p, c->object.len)};
        if (!deletes)
            share_names_add(&list[count - 1].fields, "", is_topic ? c->setting : STR("*"));
    }
    return count;
}

int equalize_apply(const struct equalization *e, struct share_names *following, struct err *err)
{
    struct share_object *list = mem_new(e->count, sizeof *list);
    uint32_t count = 0;
    for (size_t i = 0; i < KINDS; i++)
        count += list_objects(e, kinds[i], false, list + count);
    /* Deletions come last, because a group keeps its last Super user. */
    for (size_t i = KINDS; i > 0; i--)
        count += list_objects(e, kinds[i - 1], true, list + count);
    int rc = share_send(e->plan->context.site, e->source, list, count, following, err);
    for (uint32_t i = 0; i < count; i++) {
        free((char *)list[i].name);
        share_names_clear(&list[i].fields);
    }
    free(list);
    return rc;
}

void equalize_release(struct equalization *e)
{
    plan_free(e->plan);
    json_free(e->status);
    json_free(e->differences);
    free(e->changes);
    *e = (struct equalization){0};
}
