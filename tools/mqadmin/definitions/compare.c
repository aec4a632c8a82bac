/*
 * compare.c - gives each step the value that the file wants. A setting that an entry omits gets its default, but one
 * that files cannot have stays, such as the attribute with which a retirement pauses a topic.
 */
#include "tools/mqadmin/definitions/compare.h"

#include "admin/plans/accounts.h"
#include "admin/plans/groups.h"
#include "admin/plans/named.h"
#include "admin/plans/quotas.h"
#include "admin/plans/topics.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/internal_names.h"
#include "tools/mqadmin/definitions/canonical.h"

/* RocketMQ's proxies keep this topic, and a group of the same name with "CID_" before it. */
#define PROXY_TOPIC "DefaultHeartBeatSyncerTopic"

/* ---- what the file has ---- */

static void write_attributes(struct jw *w, const struct definition *d, const struct json *wanted,
                             const char *before)
{
    struct json_doc *all = value_parse(before);
    char *minimal =
        site_first(all, "attributes") ? canonical_minimal(section_forms[d->section].kind, before) : NULL;
    struct json_doc *known = value_parse(minimal);
    jw_put_object(w, "attributes");
    for (const struct json *a = json_first(json_root(all), "attributes"); a; a = a->next) {
        char *key = mem_copy(a->key.p, a->key.len);
        if (!json_get(wanted, key) && !json_get(json_get(json_root(known), "attributes"), key))
            jw_put_str(w, key, json_str(a));
        free(key);
    }
    for (const struct json *a = wanted ? wanted->first : NULL; a; a = a->next) {
        jw_key_str(w, a->key);
        jw_node(w, a);
    }
    jw_end_object(w);
    json_free(all);
    json_free(known);
    free(minimal);
}

/* Returns the entry's settings with the defaults. The queues of a static topic are left to static_queues.c. */
static struct json_doc *complete_settings(const struct definition *d, const char *before)
{
    struct json_doc *given = value_parse(d->settings);
    struct bld text = bld_of(PLAN_TEXT_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    for (const struct model_row *row = model_rows(section_forms[d->section].kind); row;
         row = model_next(row)) {
        if (row->parent)
            continue;
        const struct json *wanted = json_get(json_root(given), row->name);
        char *usual = canonical_default(row);
        if (row->type == MODEL_ATTRIBUTES) {
            write_attributes(&w, d, wanted, before);
        } else if (wanted && row->id != ROW_STATIC_QUEUES) {
            jw_key(&w, row->name);
            jw_node(&w, wanted);
        } else if (usual) {
            value_put(&w, row->name, usual);
        }
        free(usual);
    }
    jw_end_object(&w);
    char *value = NULL;
    value_take(&value, &text);
    struct json_doc *complete = value_parse(value);
    free(value);
    json_free(given);
    return complete;
}

static bool mean_the_same(const struct definition *d, const char *a, const char *b)
{
    char *x = canonical_minimal(section_forms[d->section].kind, a),
         *y = canonical_minimal(section_forms[d->section].kind, b);
    bool are_same = value_equal(x, y);
    free(x);
    free(y);
    return are_same;
}

static int change_settings(struct step *s, const struct definition *d, struct err *err)
{
    static int (*const change[SECTIONS])(struct step *, const struct json *, struct err *) = {
        topics_change, groups_change, quotas_change, named_merge, named_merge};
    struct json_doc *settings = complete_settings(d, s->before);
    int rc = change[d->section](s, json_root(settings), err);
    if (s->before && !value_equal(s->before, s->after) && mean_the_same(d, s->before, s->after))
        value_set(&s->after, s->before);
    json_free(settings);
    return rc;
}

/* A retirement closes and removes the group's topics, which the file must not undo. But their messages may stay for
 * months, so a longer retention must reach them. */
static int change_attributes(struct step *s, const struct definition *d, struct err *err)
{
    int rc = change_settings(s, d, err);
    struct json_doc *wanted = value_parse(s->after);
    const struct json *found = json_get(json_root(wanted), "attributes");
    struct json attributes = {
        .type = JSON_OBJECT, .key = STR("attributes"), .first = found ? found->first : NULL};
    if (rc == 0 && !value_equal(s->before, s->after))
        rc = topics_change(s, &(struct json){.type = JSON_OBJECT, .first = &attributes}, err);
    json_free(wanted);
    return rc;
}

static int change_topic(const struct comparison *c, struct step *s, const struct definition *d,
                        struct err *err)
{
    bool is_static = topics_static_queues(s->before) > 0,
         wants_static = topics_static_queues(d->settings) > 0;
    if (is_static && !wants_static)
        return err_set(err, ERR_INVALID,
                       "it is static and cannot become an ordinary topic: give " STATIC_KEY);
    if (s->before && !is_static && wants_static)
        return err_set(err, ERR_INVALID, "it is an ordinary topic: first run updateStaticTopic --convert");
    bool is_retiring = share_names_has(&c->retiring, s->broker);
    if (!s->before && (wants_static || is_retiring))
        return 0;
    return is_retiring && !wants_static ? change_attributes(s, d, err) : change_settings(s, d, err);
}

static int change_listed(const struct comparison *c, struct step *s, const struct definition *d,
                         struct err *err)
{
    if (s->kind != &rule_kind)
        return s->kind == &topic_kind ? change_topic(c, s, d, err) : change_settings(s, d, err);
    value_set(&s->after, file_find_rule(d, steps_key(s).rule));
    return 0;
}

/* ---- what only the cluster has ---- */

/* Notes the users that pruning leaves. The cluster's first admin, and its console's, are Super users. */
static void spare_users(struct comparison *c)
{
    for (uint32_t i = 0; i < c->plan->count && c->file.has[SECTION_USERS]; i++) {
        const struct step *s = &c->plan->steps[i];
        if (s->kind == &user_kind && !steps_definition(&c->file, s) &&
            value_member_is(s->before, "userType", "Super") &&
            !credentials_are_of(c->caller, steps_key(s).name))
            share_names_add(&c->spared, s->subject, STR(""));
    }
}

static bool is_prunable(const struct comparison *c, const struct step *s)
{
    struct step_key key = steps_key(s);
    if (!s->before || !c->file.has[key.section] || steps_definition(&c->file, s))
        return false;
    switch (key.section) {
    case SECTION_TOPICS:
        return !internal_topic(str_of(key.name), NULL) && strcmp(key.name, PROXY_TOPIC) != 0;
    case SECTION_GROUPS:
        return !internal_group(str_of(key.name)) && strcmp(key.name, "CID_" PROXY_TOPIC) != 0;
    case SECTION_ROLES:
        return !share_names_has(&c->spared, s->subject);
    case SECTION_USERS: /* A user's rules go with it. */
        return s->kind == &user_kind && !credentials_are_of(c->caller, key.name) &&
               !share_names_has(&c->spared, s->subject);
    default:
        return true;
    }
}

/* A role stays for as long as a user has it. */
static void spare_roles(struct comparison *c)
{
    for (uint32_t i = 0; i < c->plan->count && c->file.has[SECTION_ROLES]; i++) {
        const struct step *s = &c->plan->steps[i];
        if (s->kind != &user_kind || is_prunable(c, s))
            continue;
        struct json_doc *user = value_parse(s->after);
        for (const struct json *role = site_first(user, "roles"); role; role = role->next) {
            char name[PLAN_NAME_MAX];
            if (str_copy(role->text, name, sizeof name) &&
                !file_find(&c->file, SECTION_ROLES, name, s->broker))
                share_names_add(&c->spared, "Role:", role->text);
        }
        json_free(user);
    }
}

static void prune(struct comparison *c)
{
    struct step_key last = {.name = ""};
    for (uint32_t i = 0; i < c->plan->count; i++) {
        struct step *s = &c->plan->steps[i];
        if (!is_prunable(c, s))
            continue;
        struct step_key key = steps_key(s);
        c->unlisted += key.section != last.section || strcmp(key.name, last.name) != 0;
        last = key;
        if (c->prunes)
            value_set(&s->after, NULL);
    }
}

/* A topic mostly has the same settings on each broker group, and so do neighbours in a long file. */
static bool repeats(const struct comparison *c, const struct step *s, const struct definition *d,
                    const struct definition *last)
{
    return last && d->section == SECTION_TOPICS && c->retiring.count == 0 &&
           value_equal(d->settings, last->settings) && value_equal(s->before, s[-1].before);
}

int compare_all(struct comparison *c, struct err *err)
{
    const struct definition *last = NULL;
    for (uint32_t i = 0; i < c->plan->count; i++) {
        struct step *s = &c->plan->steps[i];
        const struct definition *d = steps_definition(&c->file, s);
        bool is_repeated = d && repeats(c, s, d, last);
        value_set(&s->after, is_repeated ? s[-1].after : s->before);
        if (is_repeated)
            share_names_copy(&s->named, &s[-1].named);
        else if (d && change_listed(c, s, d, err) != 0)
            return file_blame(d, err);
        last = d;
    }
    spare_users(c);
    spare_roles(c);
    prune(c);
    return 0;
}

bool compare_differs(const struct step *s)
{
    return !value_equal(s->before, s->after) || (s->password && s->result != STEP_UNCHANGED);
}

/* ---- the order ---- */

/* A Deny rule comes before the rights that it narrows, and goes after them. Topics change before they are created
 * elsewhere, because a broker group inherits the attributes of the others. */
enum stage {
    STAGE_DENY,
    STAGE_ROLE,
    STAGE_USER,
    STAGE_NEW_USERS_DENY,
    STAGE_ALLOW,
    STAGE_CHANGE,
    STAGE_CREATE,
    STAGE_DELETE, /* Topics precede groups, so that a repeated run still finds a group's dead letters. */
    STAGE_DELETE_ALLOW,
    STAGE_DELETE_DENY,
};

static enum stage stage_of(const struct plan *p, const struct step *s)
{
    if (s->kind != &rule_kind)
        return !s->after               ? STAGE_DELETE
               : s->kind == &user_kind ? STAGE_USER
               : s->before             ? STAGE_CHANGE
                                       : STAGE_CREATE;
    if (!s->after)
        return value_member_is(s->before, "decision", "Deny") ? STAGE_DELETE_DENY : STAGE_DELETE_ALLOW;
    struct step_key owner = steps_key(s);
    if (!value_member_is(s->after, "decision", "Deny"))
        return owner.section == SECTION_ROLES ? STAGE_ROLE : STAGE_ALLOW;
    owner.rule = "";
    const struct step *user = steps_find(p, p->count, owner);
    return user && !user->before ? STAGE_NEW_USERS_DENY : STAGE_DENY;
}

struct staged_step {
    enum stage stage;
    uint32_t place;
    struct step step;
};

/* Neighbours of one kind at one broker group can go in one request. */
static int compare_staged(const void *x, const void *y)
{
    const struct staged_step *a = x, *b = y;
    int order = (int)a->stage - (int)b->stage;
    order = order != 0 ? order : (int)steps_key(&a->step).section - (int)steps_key(&b->step).section;
    order = order != 0 ? order : strcmp(a->step.broker, b->step.broker);
    return order != 0 ? order : (int)a->place - (int)b->place;
}

void compare_order(struct plan *p)
{
    struct staged_step *staged = mem_new(p->count, sizeof *staged);
    for (uint32_t i = 0; i < p->count; i++)
        staged[i] = (struct staged_step){stage_of(p, &p->steps[i]), i, p->steps[i]};
    qsort(staged, p->count, sizeof *staged, compare_staged);
    for (uint32_t i = 0; i < p->count; i++)
        p->steps[i] = staged[i].step;
    free(staged);
}
