/* acl.c - give rules to users and roles, delete and show them (docs/security/acl.md). */
#include "tools/mqadmin/cluster/acl.h"

#include "admin/plans/accounts.h"
#include "common/json/json_put.h"
#include "tools/mqadmin/cluster/accounts.h"

/* ---- changing rules ---- */

/* Without resources there is one empty rule, which stands for all. */
int acl_run(struct admin *a, const struct acl_change *change, struct err *err)
{
    if (accounts_refuse_empty(a, 'r', err) != 0 || accounts_refuse_empty(a, 'i', err) != 0)
        return err->code;
    struct planning c = {.runner.preview = preview_direct_rules, .report = change->report};
    struct jw *w = &c.args.w;
    planning_begin(&c.args);
    jw_put_cstr(w, "subject", change->subject);
    jw_put_bool(w, "updates", change->updates);
    jw_put_bool(w, "adds", change->adds);
    jw_put_array(w, "rules");
    const char *resources = change->resources ? change->resources : "";
    for (struct str resource; admin_next_item(&resources, ", ", &resource);) {
        jw_object(w);
        jw_put_str(w, "resource", resource);
        planning_put(a, &c.args, "policyType", 'p');
        if (change->decision)
            jw_put_cstr(w, "decision", change->decision);
        accounts_put_list_option(w, "actions", admin_value(a, 'a'));
        accounts_put_list_option(w, "sourceIps", admin_value(a, 'i'));
        jw_end_object(w);
    }
    if (!change->resources)
        jw_raw(w, STR("{}"));
    jw_end_array(w);
    return accounts_run(a, &c, err);
}

static int change_rules(struct admin *a, bool updates, struct err *err)
{
    struct acl_change change = {.subject = admin_value(a, 's'),
                                .resources = admin_value(a, 'r'),
                                .decision = admin_value(a, 'd'),
                                .updates = updates};
    return acl_run(a, &change, err);
}

static int create_acl(struct admin *a, struct err *err)
{
    return change_rules(a, false, err);
}

static int update_acl(struct admin *a, struct err *err)
{
    return change_rules(a, true, err);
}

static int delete_acl(struct admin *a, struct err *err)
{
    if (admin_has(a, 'p') && !admin_has(a, 'r'))
        return err_set(err, ERR_INVALID,
                       "-p needs -r: without it the rules of both policy types are deleted");
    return change_rules(a, false, err);
}

#define SUBJECT_OPTIONS                                                       \
    TARGET_OPTIONS, {'s', "subject", OPT_REQUIRED, "User:NAME or Role:NAME"}, \
        {'p', "policyType", OPT_VALUE,                                        \
         "Custom, or Default for rules that count where no Custom one does (Custom)"}
#define RULE_OPTIONS                                                                   \
    SUBJECT_OPTIONS,                                                                   \
        {'r', "resources", OPT_REQUIRED | LIST_COMMAS,                                 \
         "such as Topic:orders,Group:billing*,Cluster:*; a rule for each"},            \
        {'a', "actions", OPT_REQUIRED | LIST_COMMAS, ACTIONS_MEANING}, SOURCES_OPTION, \
        {'d', "decision", OPT_REQUIRED, "Allow or Deny"}

static const struct admin_verb create_acl_verb = {
    "createAcl",
    "Give rules to a user or a role; each replaces the one for the same resource",
    create_acl,
    ACCOUNTS_CHANGES | VERB_ONE_CLUSTER,
    {RULE_OPTIONS}};
static const struct admin_verb update_acl_verb = {
    "updateAcl", "The same as createAcl", update_acl, ACCOUNTS_CHANGES | VERB_ONE_CLUSTER, {RULE_OPTIONS}};
static const struct admin_verb delete_acl_verb = {
    "deleteAcl",
    "Delete rules of a user or a role; a role goes with its last rule",
    delete_acl,
    ACCOUNTS_CHANGES | VERB_ONE_CLUSTER,
    {SUBJECT_OPTIONS, {'r', "resources", OPT_VALUE | LIST_COMMAS, "only the rules for these (all)"}}};

/* ---- showing rules ---- */

static void report_acl(struct admin *a, const struct route_broker *b, const struct json *acl)
{
    for (const struct json *policy = json_first(acl, "policies"); policy; policy = policy->next) {
        for (const struct json *rule = json_first(policy, "entries"); rule; rule = rule->next) {
            report_str(a, json_get_str(acl, "subject"));
            report_str(a, json_get_str(policy, "policyType"));
            report_str(a, json_get_str(rule, "resource"));
            accounts_report_list(a, json_get(rule, "actions"), "-");
            accounts_report_list(a, json_get(rule, "sourceIps"), "*");
            report_str(a, json_get_str(rule, "decision"));
            accounts_report_broker(a, b);
        }
    }
}

/* arg: the request, for one subject or for a list. */
static int show_rules(struct admin *a, const struct route_broker *b, void *arg, struct err *err)
{
    struct json_doc *doc;
    int rc = accounts_load(a, b, arg, &doc, err);
    if (doc && json_root(doc)->type == JSON_OBJECT)
        report_acl(a, b, json_root(doc));
    else if (doc)
        for (const struct json *acl = json_root(doc)->first; acl; acl = acl->next)
            report_acl(a, b, acl);
    json_free(doc);
    return rc;
}

static int show_all_rules(struct admin *a, const char *key, struct remoting_out *q, struct err *err)
{
    static const struct column columns[] = {
        {"#Subject", "subject", -16},    {"#PolicyType", "policyType", -11},
        {"#Resource", "resource", -22},  {"#Actions", "actions", -16},
        {"#SourceIp", "sourceIps", -18}, {"#Decision", "decision", -9},
        {"#Broker", "broker", 0},        {0}};
    report_table(a, key, columns);
    return each_target(a, show_rules, q, err);
}

int acl_report(struct admin *a, const char *key, const char *subject, struct err *err)
{
    struct remoting_out q =
        accounts_request(subject ? AUTH_GET_ACL : AUTH_LIST_ACL, "subject", str_of(subject));
    return show_all_rules(a, key, &q, err);
}

static int get_acl(struct admin *a, struct err *err)
{
    return acl_report(a, NULL, admin_value(a, 's'), err);
}

static int list_acl(struct admin *a, struct err *err)
{
    struct remoting_out q = accounts_request(AUTH_LIST_ACL, "subjectFilter", str_of(admin_value(a, 's')));
    admin_put_option(a, &q, "resourceFilter", 'r');
    return show_all_rules(a, NULL, &q, err);
}

static const struct admin_verb get_acl_verb = {
    "getAcl",
    "Show the rules of a user or a role",
    get_acl,
    ACCOUNTS_READS | VERB_ONE_CLUSTER,
    {TARGET_OPTIONS, {'s', "subject", OPT_VALUE, "User:NAME or Role:NAME (all)"}}};
static const struct admin_verb list_acl_verb = {
    "listAcl",
    "List the rules of all users and roles",
    list_acl,
    ACCOUNTS_READS | VERB_ONE_CLUSTER,
    {TARGET_OPTIONS,
     {'s', "subject", OPT_VALUE, "only of subjects with this text, such as Role:"},
     {'r', "resource", OPT_VALUE, "only for resources with this text"}}};

const struct admin_subject acl_verbs = {
    "Rules and roles", {&create_acl_verb, &update_acl_verb, &delete_acl_verb, &get_acl_verb, &list_acl_verb}};
