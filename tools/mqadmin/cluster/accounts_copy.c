/* accounts_copy.c - copy users and rules from the broker -f to the broker -t, such as one of a new group. */
#include "tools/mqadmin/cluster/accounts.h"

#define SUBJECT_SIZE 512u

static int put_copy(struct admin *a, struct remoting_out *q, const struct json *item, const char *what,
                    struct err *err)
{
    const char *to = admin_value(a, 't');
    struct str name = q->fields[0].value;
    struct admin_out body;
    admin_out_begin(&body);
    jw_node(&body.w, item);
    int rc = site_ask_address(a->site, to, q, admin_out_text(&body), NULL, err);
    bld_drop(&body.text);
    if (rc == 0)
        report_done(a, to, "copy %s of %.*s from %s to %s success.", what, (int)name.len, name.p,
                    admin_value(a, 'f'), to);
    return rc;
}

static int copy_rules(struct admin *a, struct str subject, struct err *err)
{
    struct route_broker from = site_group_at(admin_value(a, 'f'));
    struct json_doc *doc;
    struct remoting_out q = accounts_request(AUTH_GET_ACL, "subject", subject);
    int rc = accounts_load(a, &from, &q, &doc, err);
    q = accounts_request(AUTH_CREATE_ACL, "subject", subject);
    if (doc)
        rc = put_copy(a, &q, json_root(doc), "acl", err);
    json_free(doc);
    return rc;
}

/* Its roles go first: a user cannot have one that does not exist. */
static int copy_user(struct admin *a, struct str name, struct err *err)
{
    struct route_broker from = site_group_at(admin_value(a, 'f')), to = site_group_at(admin_value(a, 't'));
    struct json_doc *user, *there = NULL;
    int rc = accounts_load_user(a, &from, name, true, &user, err);
    for (const struct json *role = rc == 0 ? site_first(user, "roles") : NULL; role && rc == 0;
         role = role->next) {
        char subject[SUBJECT_SIZE];
        snprintf(subject, sizeof subject, "Role:%.*s", (int)role->text.len, role->text.p);
        rc = copy_rules(a, str_of(subject), err);
    }
    struct remoting_out q = accounts_request(AUTH_GET_USER, "username", name);
    rc = rc != 0 ? rc : accounts_load(a, &to, &q, &there, err);
    q = accounts_request(there ? AUTH_UPDATE_USER : AUTH_CREATE_USER, "username", name);
    rc = rc != 0 ? rc : put_copy(a, &q, json_root(user), "user", err);
    json_free(user);
    json_free(there);
    return rc;
}

/* Those that the option names, or else all that the request `list_code` gives: their names are the members `key`. */
static int copy_each(struct admin *a, char letter, int32_t list_code, const char *key,
                     int (*copy)(struct admin *a, struct str name, struct err *err), struct err *err)
{
    const char *names = admin_value(a, letter);
    int rc = accounts_refuse_empty(a, letter, err);
    if (names) {
        for (struct str name; rc == 0 && admin_next_item(&names, ", ", &name);)
            rc = copy(a, name, err);
        return rc;
    }
    struct route_broker from = site_group_at(admin_value(a, 'f'));
    struct json_doc *doc;
    struct remoting_out q = accounts_request(list_code, NULL, STR(""));
    rc = accounts_load(a, &from, &q, &doc, err);
    for (const struct json *item = doc ? json_root(doc)->first : NULL; item && rc == 0; item = item->next)
        if (json_get_str(item, key).len > 0)
            rc = copy(a, json_get_str(item, key), err);
    json_free(doc);
    return rc;
}

static int copy_users(struct admin *a, struct err *err)
{
    return copy_each(a, 'u', AUTH_LIST_USER, "username", copy_user, err);
}

static int copy_acls(struct admin *a, struct err *err)
{
    return copy_each(a, 's', AUTH_LIST_ACL, "subject", copy_rules, err);
}

#define COPY_OPTIONS                                                         \
    {'f', "fromBroker", OPT_REQUIRED, "address of the broker to copy from"}, \
        {'t', "toBroker", OPT_REQUIRED, "address of the broker to copy to"}

static const struct admin_verb copy_user_verb = {
    "copyUser",
    "Copy users with their passwords and roles to another broker group; takes the key of a Super user",
    copy_users,
    VERB_CHANGES,
    {COPY_OPTIONS, {'u', "usernames", OPT_VALUE | LIST_COMMAS, "only these, with commas between (all)"}}};
static const struct admin_verb copy_acl_verb = {
    "copyAcl",
    "Copy rules to another broker group, which has their users",
    copy_acls,
    VERB_CHANGES,
    {COPY_OPTIONS, {'s', "subjects", OPT_VALUE | LIST_COMMAS, "only of these, with commas between (all)"}}};

const struct admin_subject accounts_copy_verbs = {"Copying users and rules",
                                                  {&copy_user_verb, &copy_acl_verb}};
