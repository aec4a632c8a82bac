/* users.c - the actions for users and their rules, over the functions of createUser, createAcl and their kin. */
#include "tools/mqadmin/cluster/users.h"

#include <stdlib.h>

#include "admin/plans/accounts.h"
#include "common/auth/rules.h"
#include "tools/mqadmin/cluster/accounts.h"
#include "tools/mqadmin/cluster/acl.h"
#include "tools/mqadmin/daily/objects.h"

#define SUBJECT_SIZE (sizeof "User:" + PLAN_NAME_MAX)
#define USER_CHANGES (ACCOUNTS_CHANGES | VERB_NAMESRV | VERB_ONE_CLUSTER)
#define USER_OPTIONS {'u', "user", OPT_NAME, "the user's name, which is its AccessKey"}, ONE_CLUSTER_OPTION
#define SETTING_OPTIONS \
    PASSWORD_OPTIONS, {'t', "type", OPT_VALUE, "normal, or super, who may do everything"}, ROLES_OPTION

/* A group that does not answer is passed over, since it must not hold up a revocation. The change itself names it. */
static int find_user(struct admin *a, bool *exists, struct err *err)
{
    struct route *brokers = NULL;
    int rc = admin_targets(a, &brokers, err);
    bool has_answer = false;
    *exists = false;
    for (uint32_t i = 0; brokers && i < brokers->broker_count && !*exists; i++) {
        struct json_doc *doc;
        struct remoting_out q = accounts_request(AUTH_GET_USER, "username", str_of(admin_value(a, 'u')));
        rc = accounts_load(a, &brokers->brokers[i], &q, &doc, err);
        has_answer |= rc == 0;
        *exists = doc;
        json_free(doc);
    }
    free(brokers);
    return has_answer ? 0 : rc;
}

static int require_user(struct admin *a, struct err *err)
{
    bool exists;
    int rc = find_user(a, &exists, err);
    return rc != 0 || exists
               ? rc
               : err_set(err, ERR_NOT_FOUND, "no running broker has the user %s", admin_value(a, 'u'));
}

static const char *subject_of(const struct admin *a, char text[SUBJECT_SIZE])
{
    snprintf(text, SUBJECT_SIZE, "User:%s", admin_value(a, 'u'));
    return text;
}

static int list_users(struct admin *a, struct err *err)
{
    return users_report(a, NULL, err);
}

static const struct admin_verb list_verb = {
    "userList", "List the users", list_users, OBJECT_READS | VERB_OF_CLUSTER, {ONE_CLUSTER_OPTION}};

static int describe_user(struct admin *a, struct err *err)
{
    int rc = require_user(a, err);
    rc = rc != 0 ? rc : users_report(a, "brokers", err);
    if (rc != 0)
        return rc;
    char subject[SUBJECT_SIZE];
    report_note(a, "\n");
    return acl_report(a, "rules", subject_of(a, subject), err);
}

static const struct admin_verb describe_verb = {"userDescribe",
                                                "Show a user with its roles and its own rules",
                                                describe_user,
                                                OBJECT_READS | VERB_OF_CLUSTER,
                                                {USER_OPTIONS}};

static int create_new_user(struct admin *a, struct err *err)
{
    bool exists;
    int rc = find_user(a, &exists, err);
    if (rc != 0 || !exists)
        return rc != 0 ? rc : create_user(a, err);
    if (!admin_has(a, 'i'))
        return err_set(err, ERR_EXISTS, "user %s exists already", admin_value(a, 'u'));
    report_done(a, admin_value(a, 'c'), "user %s exists already", admin_value(a, 'u'));
    return 0;
}

static const struct admin_verb create_verb = {"userCreate",
                                              "Create a user; user allow gives it rights",
                                              create_new_user,
                                              USER_CHANGES,
                                              {USER_OPTIONS, SETTING_OPTIONS, IF_NOT_EXISTS_OPTION}};

static int alter_user(struct admin *a, struct err *err)
{
    int rc = require_user(a, err);
    return rc != 0 ? rc : update_user(a, err);
}

static const struct admin_verb alter_verb = {
    "userAlter",
    "Change only the named settings of a user",
    alter_user,
    USER_CHANGES,
    {USER_OPTIONS, SETTING_OPTIONS, {'s', "status", OPT_VALUE, "enable or disable"}}};

/* A misspelt name must not pass for a revocation. But a group that is down may have the user, so all are told. */
static int delete_existing_user(struct admin *a, struct err *err)
{
    struct err missing;
    bool is_missing = require_user(a, &missing) == ERR_NOT_FOUND;
    int rc = delete_user(a, err);
    return rc == 0 && is_missing ? err_set(err, ERR_NOT_FOUND, "%s", missing.text) : rc;
}

static const struct admin_verb delete_verb = {
    "userDelete", "Delete a user with its rules", delete_existing_user, USER_CHANGES, {USER_OPTIONS}};

/* ---- rules ---- */

#define RESOURCE_OPTIONS                                                                   \
    {'t', "topic", OPT_VALUE | LIST_COMMAS, "topics, with commas; a name may end with *"}, \
        {'g', "group", OPT_VALUE | LIST_COMMAS, "consumer groups, in the same form"},      \
        {'r', "resources", OPT_VALUE | LIST_COMMAS, "other resources, such as Cluster:*"}

/* Tells for each step of the running change whether some broker group has made it. */
static bool was_made[ACCOUNT_RULES_MAX];

static void report_rules(struct admin *a, const struct plan *p, const char *address)
{
    const struct json *named = json_first(p->args, "rules");
    for (uint32_t i = 0; i < p->count; i++, named = named->next) {
        const struct step *s = &p->steps[i];
        struct str resource =
            json_get(named, "resource") ? json_get_str(named, "resource") : STR("any resource");
        struct rule rule;
        struct bld what = bld_of(VALUE_MAX_BYTES);
        if (accounts_rule_of(s->after, &rule)) {
            bld_fmt(&what, "%s", rule.allows ? "is allowed" : "is denied");
            for (char before = ' '; rule.actions != 0; before = ',')
                bld_fmt(&what, "%c%s", before, actions_next(&rule.actions));
        } else {
            bld_fmt(&what, "%s", s->remark ? "had no rule" : "now has no rule");
        }
        report_done(a, address, "%s: %s %.*s on %.*s", s->broker, admin_value(a, 'u'),
                    (int)value_text(&what).len, value_text(&what).p, (int)resource.len, resource.p);
        bld_drop(&what);
        was_made[i] |= !s->remark;
    }
}

/* Adds the items of an option to a list of resources. Returns their number. */
static uint32_t add_resources(const struct admin *a, char letter, const char *prefix, struct bld *list)
{
    const char *items = admin_has(a, letter) ? admin_value(a, letter) : "";
    uint32_t count = 0;
    for (struct str item; admin_next_item(&items, ", ", &item); count++)
        bld_fmt(list, "%s%.*s,", prefix, (int)item.len, item.p);
    return count;
}

/* A NULL decision deletes. A misspelt resource must not pass for a revocation. */
static int change_rules(struct admin *a, const char *decision, struct err *err)
{
    if (accounts_refuse_empty(a, 't', err) != 0 || accounts_refuse_empty(a, 'g', err) != 0)
        return err->code;
    if (admin_has_any(a, "tgr") == admin_has(a, 'A'))
        return err_set(err, ERR_INVALID, "give --topic, --group or --resources%s",
                       decision ? "" : ", or else --all");
    int rc = require_user(a, err);
    if (rc != 0)
        return rc;
    struct bld list = bld_of(SIZE_MAX);
    uint32_t count = add_resources(a, 't', "Topic:", &list);
    count += add_resources(a, 'g', "Group:", &list);
    count += add_resources(a, 'r', "", &list);
    bld_bytes(&list, "", 1);
    char subject[SUBJECT_SIZE];
    struct acl_change change = {.subject = subject_of(a, subject),
                                .resources = admin_has(a, 'A') ? NULL : value_text(&list).p,
                                .decision = decision,
                                .adds = true,
                                .report = report_rules};
    rc = acl_run(a, &change, err);
    const char *left = value_text(&list).p;
    struct str resource;
    for (uint32_t i = 0; rc == 0 && !decision && i < count && admin_next_item(&left, ",", &resource); i++)
        if (!was_made[i])
            rc = err_set(err, ERR_NOT_FOUND,
                         "no running broker had a rule of %s for %.*s; user describe lists its rules",
                         admin_value(a, 'u'), (int)resource.len, resource.p);
    bld_drop(&list);
    return rc;
}

static int allow(struct admin *a, struct err *err)
{
    return change_rules(a, "Allow", err);
}

static const struct admin_verb allow_verb = {"userAllow",
                                             "Add actions that a user may do on topics or groups",
                                             allow,
                                             USER_CHANGES,
                                             {USER_OPTIONS,
                                              RESOURCE_OPTIONS,
                                              {'a', "actions", OPT_REQUIRED | LIST_COMMAS, ACTIONS_MEANING},
                                              SOURCES_OPTION}};

static int deny(struct admin *a, struct err *err)
{
    if (!admin_has(a, 'a'))
        admin_set(a, 'a', "All");
    return change_rules(a, "Deny", err);
}

static const struct admin_verb deny_verb = {
    "userDeny",
    "Forbid a user actions that a wider rule or a role allows",
    deny,
    USER_CHANGES,
    {USER_OPTIONS,
     RESOURCE_OPTIONS,
     {'a', "actions", OPT_VALUE | LIST_COMMAS, ACTIONS_MEANING " (All)"},
     SOURCES_OPTION}};

static int revoke_rules(struct admin *a, struct err *err)
{
    return change_rules(a, NULL, err);
}

static const struct admin_verb revoke_verb = {
    "userRevoke",
    "Remove rules that user allow or user deny have made",
    revoke_rules,
    USER_CHANGES,
    {USER_OPTIONS, RESOURCE_OPTIONS, {'A', "all", OPT_FLAG, "all its own rules; its roles stay"}}};

const struct admin_subject daily_user_verbs = {"Users by name",
                                               {&list_verb, &describe_verb, &create_verb, &alter_verb,
                                                &delete_verb, &allow_verb, &deny_verb, &revoke_verb}};
