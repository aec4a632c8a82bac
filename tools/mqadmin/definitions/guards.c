/* guards.c - finds the steps that a broker would refuse halfway through, or that would lock the caller out. */
#include "tools/mqadmin/definitions/guards.h"

#include "admin/plans/accounts.h"
#include "admin/plans/effects.h"
#include "admin/plans/groups.h"
#include "admin/plans/topics.h"
#include "admin/scaling/inventory.h"
#include "common/protocol/internal_names.h"

/* ---- topics ---- */

/* Where the key may not ask, the broker itself refuses a compaction that it cannot do. */
static struct share_names list_groups_without_archive(const struct plan *p)
{
    struct share_names names = {0};
    for (uint32_t i = 0; i < p->cluster->broker_count; i++) {
        const struct route_broker *b = &p->cluster->brokers[i];
        struct inventory inventory = {0};
        struct err ignored;
        if (plan_selects_broker(p, b) &&
            inventory_load(p->context.site, b, INVENTORY_STATIC, &inventory, &ignored) == 0 &&
            !json_get_bool(inventory.status, "archives", true))
            share_names_add(&names, b->name, STR(""));
        inventory_release(&inventory);
    }
    return names;
}

/* Brokers ignore a wrong value that an earlier release has stored. */
static struct str spell(const struct model_row *row, const struct json *settings, char text[MODEL_TEXT_SIZE])
{
    return str_of(model_check(row, model_value(row->id, settings), text, NULL) == 0 ? text : row->usual);
}

/* `before` is NULL for a new topic. */
static int check_rows(const char *before, const char *after, const char *broker, bool has_archive,
                      struct err *err)
{
    if (!before && has_archive)
        return 0;
    struct json_doc *had = value_parse(before), *gets = value_parse(after);
    int rc = 0;
    for (const struct model_row *row = model_rows(MODEL_TOPIC); row && rc == 0; row = model_next(row)) {
        char from[MODEL_TEXT_SIZE], to[MODEL_TEXT_SIZE];
        if (!(row->flags & MODEL_FIXED) ||
            model_node(row, json_root(had)) == model_node(row, json_root(gets)))
            continue;
        struct str wanted = spell(row, json_root(gets), to);
        if (str_eq(wanted, spell(row, json_root(had), from)))
            continue;
        if (before)
            rc = err_set(err, ERR_INVALID, "%s can be chosen only when a topic is created", row->name);
        else if (!has_archive && row->flags & MODEL_NEEDS_ARCHIVE && !str_is(wanted, row->usual))
            rc = err_set(err, ERR_INVALID, "compaction needs an archive (archiveUrl), and %s has none",
                         broker);
    }
    json_free(had);
    json_free(gets);
    return rc;
}

static bool is_system_topic(const struct plan *p, const char *topic, const char *broker)
{
    struct own_topics own = {json_get_str(p->args, "cluster"), str_of(broker), STR(TOPIC_TRACE)};
    return internal_is_closed(internal_topic(str_of(topic), &own), INTERNAL_DELETE);
}

static int check_static(const struct comparison *c, const struct definition *d,
                        const struct share_names *without_archive, struct err *err)
{
    if (is_system_topic(c->plan, d->name, ""))
        return err_set(err, ERR_INVALID, "the brokers keep this name for themselves");
    for (uint32_t i = 0; i < without_archive->count; i++)
        if (file_is_for(d, str_of(without_archive->at[i])) &&
            check_rows(NULL, d->settings, without_archive->at[i], false, err) != 0)
            return ERR_INVALID;
    return static_queues_check(c, d, err);
}

/* ---- groups and accounts ---- */

/* Running consumers would create the group again, without its offsets, and could skip messages. */
static int check_unused(struct plan *p, const struct step *s, struct err *err)
{
    struct remoting_out q = request_with(GET_CONSUMER_CONNECTION_LIST, "consumerGroup", str_of(s->group));
    struct json_doc *doc;
    int rc = plan_ask_json(p, s->broker, &q, STR(""), &doc, err);
    if (site_first(doc, "connectionSet"))
        rc = err_set(err, ERR_INVALID, "group %s has consumers on %s: add it to the file, or stop them",
                     s->group, s->broker);
    json_free(doc);
    return rc == ERR_NOT_FOUND ? 0 : rc;
}

static int check_roles(const struct plan *p, const struct step *s, struct err *err)
{
    struct json_doc *user = value_parse(s->after);
    int rc = 0;
    for (const struct json *role = site_first(user, "roles"); role && rc == 0; role = role->next) {
        char name[PLAN_NAME_MAX];
        str_copy(role->text, name, sizeof name);
        if (!steps_find(p, p->count, (struct step_key){SECTION_ROLES, name, s->broker, NULL}))
            rc = err_set(err, ERR_INVALID, "neither the file nor %s has the role %s", s->broker, name);
    }
    json_free(user);
    return rc;
}

static int check_user(const struct comparison *c, const struct step *s, const struct definition *d,
                      struct err *err)
{
    if (!s->before && !d->password)
        return err_set(err, ERR_INVALID, "a new user needs passwordFile or passwordEnv");
    /* After an interruption, no key of the caller would be good for all groups. */
    if (credentials_are_of(c->caller, d->name) && value_member_is(s->before, "userType", "Super") &&
        (s->password || !value_member_is(s->after, "userType", "Super") ||
         !value_member_is(s->after, "userStatus", "enable")))
        return err_set(
            err, ERR_INVALID,
            "this would revoke the key that runs the command: use user alter, or another Super user's key");
    return check_roles(c->plan, s, err);
}

/* ---- all steps ---- */

static int check_listed(const struct comparison *c, const struct step *s, const struct definition *d,
                        const struct share_names *without_archive, struct err *err)
{
    if (s->kind == &topic_kind
            ? is_system_topic(c->plan, s->topic, s->broker)
            : s->kind == &group_kind && internal_is_closed(internal_group(str_of(s->group)), INTERNAL_WRITE))
        return err_set(err, ERR_INVALID, "the brokers keep this name for themselves");
    if (s->kind == &topic_kind)
        return check_rows(s->before, s->after, s->broker, !share_names_has(without_archive, s->broker), err);
    if (s->kind == &user_kind)
        return check_user(c, s, d, err);
    if (s->kind == &rule_kind && !s->after && !c->prunes)
        return err_set(err, ERR_INVALID, "its rule %s would go" NEEDS_PRUNE,
                       steps_key(s).rule + strlen(FIELD_RULE));
    return 0;
}

int guards_check(const struct comparison *c, const struct static_changes *statics, struct err *err)
{
    const struct cluster_member *absent = members_first_absent(&c->plan->members);
    if (absent && c->prunes)
        return err_set(err, ERR_IO,
                       "--prune cannot count what broker group %s would lose, because it is down",
                       absent->group.name);
    if (c->prunes && c->file.count == 0)
        return err_set(err, ERR_INVALID,
                       "the file defines nothing, so --prune would delete everything in its sections");
    struct share_names without_archive = list_groups_without_archive(c->plan);
    int rc = 0;
    for (uint32_t i = 0; i < c->plan->count && rc == 0; i++) {
        const struct step *s = &c->plan->steps[i];
        if (!compare_differs(s))
            continue;
        const struct definition *d = steps_definition(&c->file, s);
        if (d && check_listed(c, s, d, &without_archive, err) != 0)
            rc = file_blame(d, err);
        else if (!d && s->kind == &group_kind)
            rc = check_unused(c->plan, s, err);
    }
    for (uint32_t i = 0; i < statics->count && rc == 0; i++)
        if (check_static(c, statics->at[i].topic, &without_archive, err) != 0)
            rc = file_blame(statics->at[i].topic, err);
    share_names_clear(&without_archive);
    return rc;
}
