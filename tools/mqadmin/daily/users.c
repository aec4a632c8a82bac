/* users.c - the actions for users and their rules, over the functions of createUser, createAcl and their kin. */
#include "tools/mqadmin/cluster/users.h"

#include "tools/mqadmin/daily/objects.h"
#include "tools/mqadmin/daily/rules.h"

#define USER_OPTIONS {'u', "user", OPT_NAME, "the user's name, which is its AccessKey"}, ONE_CLUSTER_OPTION
#define SETTING_OPTIONS \
    PASSWORD_OPTIONS, {'t', "type", OPT_VALUE, "normal, or super, who may do everything"}, ROLES_OPTION

static int list_users(struct admin *a, struct err *err)
{
    return users_report(a, NULL, err);
}

static const struct admin_verb list_verb = {
    "userList", "List the users", list_users, OBJECT_READS | VERB_OF_CLUSTER, {ONE_CLUSTER_OPTION}};

static int describe_user(struct admin *a, struct err *err)
{
    int rc = rules_require_subject(a, err);
    rc = rc != 0 ? rc : users_report(a, "brokers", err);
    if (rc != 0)
        return rc;
    char subject[RULES_SUBJECT_SIZE];
    report_note(a, "\n");
    return acl_report(a, "rules", rules_subject(a, subject), err);
}

static const struct admin_verb describe_verb = {"userDescribe",
                                                "Show a user with its roles and its own rules",
                                                describe_user,
                                                OBJECT_READS | VERB_OF_CLUSTER,
                                                {USER_OPTIONS}};

static int create_new_user(struct admin *a, struct err *err)
{
    bool exists;
    int rc = rules_find_subject(a, &exists, err);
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
                                              RULES_CHANGES,
                                              {USER_OPTIONS, SETTING_OPTIONS, IF_NOT_EXISTS_OPTION}};

static int alter_user(struct admin *a, struct err *err)
{
    int rc = rules_require_subject(a, err);
    return rc != 0 ? rc : update_user(a, err);
}

static const struct admin_verb alter_verb = {
    "userAlter",
    "Change only the named settings of a user",
    alter_user,
    RULES_CHANGES,
    {USER_OPTIONS, SETTING_OPTIONS, {'s', "status", OPT_VALUE, "enable or disable"}}};

static int delete_existing_user(struct admin *a, struct err *err)
{
    return rules_delete_subject(a, delete_user, err);
}

static const struct admin_verb delete_verb = {
    "userDelete", "Delete a user with its rules", delete_existing_user, RULES_CHANGES, {USER_OPTIONS}};

/* ---- rules ---- */

static int allow(struct admin *a, struct err *err)
{
    return rules_allow(a, rules_require_subject, err);
}

static const struct admin_verb allow_verb = {"userAllow",
                                             "Add actions that a user may do on topics or groups",
                                             allow,
                                             RULES_CHANGES,
                                             {USER_OPTIONS, ALLOW_OPTIONS}};

static int deny(struct admin *a, struct err *err)
{
    return rules_deny(a, rules_require_subject, err);
}

static const struct admin_verb deny_verb = {"userDeny",
                                            "Forbid a user actions that a wider rule or a role allows",
                                            deny,
                                            RULES_CHANGES,
                                            {USER_OPTIONS, DENY_OPTIONS}};

static const struct admin_verb revoke_verb = {
    "userRevoke",
    "Remove rules that user allow or user deny have made",
    rules_revoke,
    RULES_CHANGES,
    {USER_OPTIONS, RESOURCE_OPTIONS, {'A', "all", OPT_FLAG, "all its own rules; its roles stay"}}};

const struct admin_subject daily_user_verbs = {"Users by name",
                                               {&list_verb, &describe_verb, &create_verb, &alter_verb,
                                                &delete_verb, &allow_verb, &deny_verb, &revoke_verb}};
