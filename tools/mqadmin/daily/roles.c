/* roles.c - the actions for roles. A role is a list of rules, and exists from its first rule to its last. */
#include "tools/mqadmin/daily/objects.h"
#include "tools/mqadmin/daily/rules.h"

#define ROLE_PREFIX  "Role:"
#define ROLE_OPTIONS {'R', "role", OPT_NAME, "the role's name"}, ONE_CLUSTER_OPTION

/* ---- list and describe ---- */

static int64_t count_rules(const struct json *acl)
{
    int64_t count = 0;
    for (const struct json *policy = json_first(acl, "policies"); policy; policy = policy->next)
        count += json_count(json_get(policy, "entries"));
    return count;
}

static int report_roles(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    struct json_doc *doc;
    struct remoting_out q = accounts_request(AUTH_LIST_ACL, "subjectFilter", STR(ROLE_PREFIX));
    int rc = accounts_load(a, b, &q, &doc, err);
    for (const struct json *acl = doc ? json_root(doc)->first : NULL; acl; acl = acl->next) {
        struct str name = json_get_str(acl, "subject");
        if (!str_starts(name, ROLE_PREFIX))
            continue;
        report_str(a, (struct str){name.p + strlen(ROLE_PREFIX), name.len - strlen(ROLE_PREFIX)});
        report_i64(a, count_rules(acl));
        accounts_report_broker(a, b);
    }
    json_free(doc);
    return rc;
}

static int list_roles(struct admin *a, struct err *err)
{
    static const struct column columns[] = {
        {"#Role", "role", -24}, {"#Rules", "rules", -6}, {"#Broker", "broker", 0}, {0}};
    report_table(a, NULL, columns);
    return each_target(a, report_roles, NULL, err);
}

static const struct admin_verb list_verb = {
    "roleList", "List the roles", list_roles, OBJECT_READS | VERB_OF_CLUSTER, {ONE_CLUSTER_OPTION}};

static bool has_role(const struct json *user, const char *name)
{
    const struct json *role = json_first(user, "roles");
    while (role && !str_is(json_str(role), name))
        role = role->next;
    return role;
}

static int report_holders(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    (void)arg;
    struct json_doc *doc;
    struct remoting_out q = request_of(AUTH_LIST_USER);
    int rc = accounts_load(a, b, &q, &doc, err);
    for (const struct json *user = doc ? json_root(doc)->first : NULL; user; user = user->next) {
        if (!has_role(user, admin_value(a, 'R')))
            continue;
        report_str(a, json_get_str(user, "username"));
        accounts_report_broker(a, b);
    }
    json_free(doc);
    return rc;
}

static int describe_role(struct admin *a, struct err *err)
{
    static const struct column columns[] = {{"#UserName", "username", -16}, {"#Broker", "broker", 0}, {0}};
    char subject[RULES_SUBJECT_SIZE];
    int rc = rules_require_subject(a, err);
    rc = rc != 0 ? rc : acl_report(a, "rules", rules_subject(a, subject), err);
    if (rc != 0)
        return rc;
    report_note(a, "\n");
    report_table(a, "users", columns);
    return each_target(a, report_holders, NULL, err);
}

static const struct admin_verb describe_verb = {"roleDescribe",
                                                "Show a role's rules, and the users that have it",
                                                describe_role,
                                                OBJECT_READS | VERB_OF_CLUSTER,
                                                {ROLE_OPTIONS}};

/* ---- changes ---- */

/* A rule under a misspelt name would hold for nobody, so the operator is told of a new role. */
static int announce_new_role(struct admin *a, struct err *err)
{
    bool exists;
    int rc = rules_find_subject(a, &exists, err);
    if (rc == 0 && !exists)
        report_notice("role %s is new; user alter --roles gives it to a user", admin_value(a, 'R'));
    return rc;
}

static int allow(struct admin *a, struct err *err)
{
    return rules_allow(a, announce_new_role, err);
}

static const struct admin_verb allow_verb = {"roleAllow",
                                             "Add actions to a role, which its first rule creates",
                                             allow,
                                             RULES_CHANGES,
                                             {ROLE_OPTIONS, ALLOW_OPTIONS}};

static int deny(struct admin *a, struct err *err)
{
    return rules_deny(a, announce_new_role, err);
}

static const struct admin_verb deny_verb = {"roleDeny",
                                            "Forbid a role's users actions that a wider rule allows",
                                            deny,
                                            RULES_CHANGES,
                                            {ROLE_OPTIONS, DENY_OPTIONS}};

static const struct admin_verb revoke_verb = {
    "roleRevoke",
    "Remove rules of a role, which ends with its last one",
    rules_revoke,
    RULES_CHANGES,
    {ROLE_OPTIONS, RESOURCE_OPTIONS, {'A', "all", OPT_FLAG, "all its rules"}}};

static void report_deletion(struct admin *a, const struct plan *p, const char *address)
{
    report_done(a, address, "%s: role %s %s", p->steps->broker, admin_value(a, 'R'),
                p->steps->remark ? "did not exist" : "is deleted");
}

static int delete_rules(struct admin *a, struct err *err)
{
    char subject[RULES_SUBJECT_SIZE];
    return acl_run(a, &(struct acl_change){.subject = rules_subject(a, subject), .report = report_deletion},
                   err);
}

static int delete_role(struct admin *a, struct err *err)
{
    return rules_delete_subject(a, delete_rules, err);
}

static const struct admin_verb delete_verb = {
    "roleDelete", "Delete a role that no user has", delete_role, RULES_CHANGES, {ROLE_OPTIONS}};

const struct admin_subject daily_role_verbs = {
    "Roles by name", {&list_verb, &describe_verb, &allow_verb, &deny_verb, &revoke_verb, &delete_verb}};
