/* users.c - user list, describe, create, alter and delete, over the functions of createUser and its kin. */
#include "tools/mqadmin/cluster/users.h"

#include <stdlib.h>

#include "tools/mqadmin/cluster/accounts.h"
#include "tools/mqadmin/cluster/acl.h"
#include "tools/mqadmin/daily/objects.h"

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
    char subject[sizeof "User:" + PLAN_NAME_MAX];
    snprintf(subject, sizeof subject, "User:%s", admin_value(a, 'u'));
    report_note(a, "\n");
    return acl_report(a, "rules", subject, err);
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
                                              "Create a user; createAcl gives it rules",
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

const struct admin_subject daily_user_verbs = {
    "Users by name", {&list_verb, &describe_verb, &create_verb, &alter_verb, &delete_verb}};
