/* new_owner.c - copies per-group state to a broker group that gets static queues; see new_owner.h. */
#include "admin/scaling/new_owner.h"

#include <stdio.h>

#include "admin/plans/definitions.h"
#include "admin/plans/groups.h"
#include "admin/plans/quotas.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/model/model.h"

#define KEY_SIZE 1024u

/* ---- the steps ---- */

static int tell_json(struct plan *p, const char *broker, struct remoting_out *q, const struct json *body,
                     struct err *err)
{
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_node(&w, body);
    int rc = plan_tell(p, broker, q, value_text(&text), NULL, err);
    bld_drop(&text);
    return rc;
}

static int copy_account(struct plan *p, const struct step *s, const int32_t codes[2], const char *key,
                        struct err *err)
{
    char source[ROUTE_NAME_MAX];
    struct json_doc *after = value_parse(s->after), *account;
    str_copy(json_str(json_root(after)), source, sizeof source);
    json_free(after);
    struct remoting_out q = request_with(codes[0], key, str_of(s->subject));
    int rc = plan_ask_json(p, source, &q, STR(""), &account, err);
    q = request_with(codes[1], key, str_of(s->subject));
    rc = rc != 0 ? rc : tell_json(p, s->broker, &q, json_root(account), err);
    json_free(account);
    return rc;
}

static int write_user(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    return copy_account(p, s, (int32_t[]){AUTH_GET_USER, AUTH_CREATE_USER}, "username", err);
}

static int write_rules(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    return copy_account(p, s, (int32_t[]){AUTH_GET_ACL, AUTH_CREATE_ACL}, "subject", err);
}

static int write_group(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    return group_kind.write(p, s, count, err);
}

static int write_quota(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    return quota_kind.write(p, s, count, err);
}

static int write_mode(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q = request_of(SET_MESSAGE_REQUEST_MODE);
    return plan_tell(p, s->broker, &q, str_of(s->after), NULL, err);
}

static int write_ban(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q = request_with(UPDATE_AND_GET_GROUP_FORBIDDEN, "group", str_of(s->group));
    remoting_put_str(&q, "topic", str_of(s->topic));
    remoting_put_bool(&q, "readable", false);
    return plan_tell(p, s->broker, &q, STR(""), NULL, err);
}

static const struct step_kind copy_user_kind = {.name = "copyUser", .of_subjects = true, .write = write_user};
static const struct step_kind copy_rules_kind = {
    .name = "copyRules", .of_subjects = true, .write = write_rules};
static const struct step_kind copy_group_kind = {.name = "copyGroup", .write = write_group};
static const struct step_kind copy_quota_kind = {
    .name = "copyQuota", .of_subjects = true, .write = write_quota};
static const struct step_kind copy_mode_kind = {.name = "copyMode", .write = write_mode};
static const struct step_kind copy_ban_kind = {.name = "copyBan", .write = write_ban};

/* ---- what the target has, or will have ---- */

struct known_name {
    UT_hash_handle hh;
    char key[];
};

/* Returns true the first time that it is called with these arguments. */
static bool is_new(struct new_owner *n, const struct step_kind *kind, const char *topic, struct str name)
{
    char key[KEY_SIZE];
    snprintf(key, sizeof key, "%s %s %.*s", kind->name, topic, (int)name.len, name.p ? name.p : "");
    size_t len = strlen(key);
    struct known_name *found;
    HASH_FIND(hh, n->known, key, len, found);
    if (found)
        return false;
    found = mem_new(1, sizeof *found + len);
    memcpy(found->key, key, len);
    HASH_ADD_KEYPTR(hh, n->known, found->key, len, found);
    return true;
}

void new_owner_release(struct new_owner *n)
{
    struct known_name *name = n->known;
    HASH_CLEAR(hh, n->known);
    json_free(n->catalogue);
    for (struct known_name *next; name; name = next) {
        next = name->hh.next;
        free(name);
    }
}

/* Returns NULL if the target needs no such step. `at` is the target itself while its own things are listed. */
static struct step *add_copy(struct new_owner *n, const struct inventory *at, const struct step_kind *kind,
                             const char *topic, struct str name)
{
    if (!is_new(n, kind, topic, name) || at == n->target)
        return NULL;
    struct step *s =
        plan_add(n->plan, kind, n->target->group->name, str_of(topic), kind->of_subjects ? STR("") : name);
    if (kind->of_subjects)
        step_set_subject(s, name);
    value_set_text(&s->after, str_of(at->group->name));
    return s;
}

static int ask_list(struct new_owner *n, const struct inventory *at, int32_t code, struct json_doc **out,
                    struct err *err)
{
    struct remoting_out q = request_of(code);
    return plan_ask_json(n->plan, at->group->name, &q, STR(""), out, err);
}

/* ---- within one catalogue ---- */

static int load_catalogue(struct new_owner *n, struct err *err)
{
    if (!is_new(n, &group_kind, "catalogue", STR("")))
        return 0;
    return members_describe(n->plan->context.site, n->target->group, &n->catalogue, err);
}

static bool shares_catalogue(const struct new_owner *n, const struct inventory *source)
{
    return source != n->target && n->catalogue &&
           json_get(json_get(json_root(n->catalogue), "members"), source->group->name);
}

/* Returns true if the target is about to get this consumer group or account. Then the real plan will judge it. */
static bool is_about_to_be_set(const struct new_owner *n, const struct step_kind *kind, struct str name)
{
    const struct plan *p = n->plan->context.preceding;
    for (uint32_t i = 0; p && i < p->count; i++) {
        const struct step *s = &p->steps[i];
        const char *its_name = kind->of_subjects ? s->subject : s->group;
        if (kind == &copy_user_kind && str_starts(str_of(its_name), "User:"))
            its_name += strlen("User:");
        if (s->after && str_is(name, its_name) && strcmp(s->broker, n->target->group->name) == 0)
            return true;
    }
    return false;
}

static int require(struct new_owner *n, const struct inventory *source, const struct step_kind *kind,
                   const char *what, struct str name, struct err *err)
{
    if (!is_new(n, kind, "", name) || is_about_to_be_set(n, kind, name))
        return 0;
    return err_set(err, ERR_INVALID,
                   "broker group %s lacks %s %.*s, which %s has: see mqadmin equalizeGroups",
                   n->target->group->name, what, (int)name.len, name.p, source->group->name);
}

/* Returns true if its consumers would notice nothing on a broker that creates the group at their first request. */
static bool has_default_settings(const struct json *group)
{
    const struct json *policy = json_get(group, model_name(ROW_RETRY_POLICY));
    return model_get_bool(group, ROW_CONSUME) && !model_get_bool(group, ROW_ORDERLY) &&
           model_get_i64(group, ROW_RETRY_QUEUES) == model_get_i64(NULL, ROW_RETRY_QUEUES) &&
           model_get_i64(group, ROW_RETRIES) == model_get_i64(NULL, ROW_RETRIES) && json_count(policy) <= 1 &&
           !str_is(model_get_str(policy, ROW_RETRY_TYPE), "EXPONENTIAL") && !json_first(group, "attributes");
}

static int require_group(struct new_owner *n, const struct inventory *source, const struct json *group,
                         struct err *err)
{
    if (json_get_bool(json_root(n->catalogue), "createsGroups", false) && has_default_settings(group))
        return 0;
    return require(n, source, &copy_group_kind, "the consumer group", group->key, err);
}

/* No client needs a quota, or an account where access control is not enforced. */
static int require_accounts(struct new_owner *n, const struct inventory *source, struct err *err)
{
    if (!json_get_bool(json_root(n->catalogue), "hasAccounts", false))
        return 0;
    struct json_doc *users, *rules = NULL;
    int rc = ask_list(n, source, AUTH_LIST_USER, &users, err);
    rc = rc != 0 ? rc : ask_list(n, source, AUTH_LIST_ACL, &rules, err);
    for (const struct json *user = rc == 0 ? json_root(users)->first : NULL; user && rc == 0;
         user = user->next)
        rc = require(n, source, &copy_user_kind, "the user", json_get_str(user, "username"), err);
    for (const struct json *acl = rc == 0 ? json_root(rules)->first : NULL; acl && rc == 0; acl = acl->next)
        rc = require(n, source, &copy_rules_kind, "the rules of", json_get_str(acl, "subject"), err);
    json_free(users);
    json_free(rules);
    return rc;
}

/* ---- shared by all topics ---- */

/* `defines` says whether the target has, or will have, these settings. Otherwise it keeps others. */
static int check_order(struct new_owner *n, const struct inventory *at, const struct json *group,
                       bool defines, struct err *err)
{
    if (!model_get_bool(group, ROW_ORDERLY))
        return 0;
    bool target_is_unordered = is_new(n, &copy_group_kind, "orderly", group->key) && !defines;
    if (!target_is_unordered || is_about_to_be_set(n, &copy_group_kind, group->key))
        return 0;
    return err_set(
        err, ERR_INVALID,
        "consumer group %.*s is orderly on %s, and would not be on %s: make its consumeMessageOrderly "
        "the same on all broker groups, with group alter --orderly",
        (int)group->key.len, group->key.p, at->group->name, n->target->group->name);
}

static int add_groups(struct new_owner *n, const struct inventory *at, struct err *err)
{
    if (!is_new(n, &group_kind, "groups", str_of(at->group->name))) /* It has been asked. */
        return 0;
    struct json_doc *doc;
    int rc = plan_ask_list(n->plan, at->group->name, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, err);
    for (const struct json *g = site_first(doc, "subscriptionGroupTable"); g && rc == 0; g = g->next) {
        if (!definitions_is_users_group(g->key))
            continue;
        if (shares_catalogue(n, at)) {
            rc = require_group(n, at, g, err);
            rc = rc != 0 ? rc : check_order(n, at, g, false, err);
            continue;
        }
        struct step *s = add_copy(n, at, &copy_group_kind, "", g->key);
        if (s && !value_set_node(&s->after, g))
            rc = err_set(err, ERR_TOO_LARGE, "the settings of group %s are too long", s->group);
        else
            rc = check_order(n, at, g, s || at == n->target, err);
    }
    json_free(doc);
    return rc;
}

int new_owner_add_groups(struct new_owner *n, const struct inventory *source, struct err *err)
{
    int rc = load_catalogue(n, err);
    rc = rc != 0 ? rc : add_groups(n, n->target, err);
    return rc != 0 ? rc : add_groups(n, source, err);
}

static int check_secret(struct new_owner *n, const struct inventory *at, const char *user, struct err *err)
{
    struct json_doc *doc;
    struct remoting_out q = request_with(AUTH_GET_USER, "username", str_of(user));
    int rc = plan_ask_json(n->plan, at->group->name, &q, STR(""), &doc, err);
    if (rc == 0 && json_get_str(json_root(doc), "password").len == 0)
        rc = err_set(
            err, ERR_NO_PERMISSION,
            "broker group %s lacks the user %s, whose secret %s tells only to a Super user: use such a key, "
            "or create the user there",
            n->target->group->name, user, at->group->name);
    json_free(doc);
    return rc;
}

static void add_rules(struct new_owner *n, const struct inventory *at, const struct json_doc *rules,
                      const char *prefix)
{
    for (const struct json *acl = json_root(rules)->first; acl; acl = acl->next)
        if (str_starts(json_get_str(acl, "subject"), prefix))
            add_copy(n, at, &copy_rules_kind, "", json_get_str(acl, "subject"));
}

/* A user needs its roles, and its rules need the user. */
static int add_accounts(struct new_owner *n, const struct inventory *at, struct err *err)
{
    struct json_doc *users, *rules = NULL;
    int rc = ask_list(n, at, AUTH_LIST_USER, &users, err);
    rc = rc != 0 ? rc : ask_list(n, at, AUTH_LIST_ACL, &rules, err);
    if (rc == 0)
        add_rules(n, at, rules, "Role:");
    for (const struct json *user = rc == 0 ? json_root(users)->first : NULL; user && rc == 0;
         user = user->next) {
        const struct step *s = add_copy(n, at, &copy_user_kind, "", json_get_str(user, "username"));
        rc = s ? check_secret(n, at, s->subject, err) : 0;
    }
    if (rc == 0)
        add_rules(n, at, rules, "User:");
    json_free(users);
    json_free(rules);
    return rc;
}

static int add_quotas(struct new_owner *n, const struct inventory *at, struct err *err)
{
    struct json_doc *doc;
    int rc = ask_list(n, at, GET_QUOTAS, &doc, err);
    for (const struct json *row = site_first(doc, "quotas"); row; row = row->next) {
        struct step *s = add_copy(n, at, &copy_quota_kind, "", json_get_str(row, "subject"));
        if (s)
            quotas_value_of(&s->after, row);
    }
    json_free(doc);
    return rc;
}

static int add_shared(struct new_owner *n, const struct inventory *at, struct err *err)
{
    if (!is_new(n, &group_kind, "shared", str_of(at->group->name))) /* It has been asked. */
        return 0;
    if (shares_catalogue(n, at))
        return require_accounts(n, at, err);
    int rc = add_accounts(n, at, err);
    return rc != 0 ? rc : add_quotas(n, at, err);
}

int new_owner_add_shared(struct new_owner *n, const struct inventory *source, struct err *err)
{
    int rc = load_catalogue(n, err);
    rc = rc != 0 ? rc : add_shared(n, n->target, err);
    return rc != 0 ? rc : add_shared(n, source, err);
}

/* ---- of one topic ---- */

static int add_of_topic(struct new_owner *n, const struct inventory *at, const char *topic, struct err *err)
{
    struct json_doc *doc;
    int rc = ask_list(n, at, GET_ALL_MESSAGE_REQUEST_MODE, &doc, err);
    const struct json *modes = rc == 0 ? json_get(json_root(doc), "messageRequestModeMap") : NULL;
    for (const struct json *mode = json_first(modes, topic); mode; mode = mode->next) {
        struct step *s = add_copy(n, at, &copy_mode_kind, topic, mode->key);
        if (s)
            value_set_node(&s->after, mode);
    }
    json_free(doc);
    for (const struct json *ban = json_first(at->status, "bans"); ban; ban = ban->next)
        if (str_is(json_get_str(ban, "topic"), topic))
            add_copy(n, at, &copy_ban_kind, topic, json_get_str(ban, "group"));
    return rc;
}

int new_owner_add_topic(struct new_owner *n, const struct inventory *source, const char *topic,
                        struct err *err)
{
    int rc = add_of_topic(n, n->target, topic, err);
    return rc != 0 ? rc : add_of_topic(n, source, topic, err);
}
