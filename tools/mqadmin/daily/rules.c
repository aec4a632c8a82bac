/* rules.c - finds a user or a role, and changes its rules over the functions of createAcl. */
#include "tools/mqadmin/daily/rules.h"

#include <stdlib.h>

#include "admin/plans/accounts.h"
#include "common/auth/rules.h"

/* ---- the subject ---- */

static const char *name_of(const struct admin *a)
{
    return admin_value(a, admin_name_option(a->verb)->letter);
}

static bool is_role(const struct admin *a)
{
    return strcmp(admin_name_option(a->verb)->name, "role") == 0;
}

const char *rules_subject(const struct admin *a, char text[RULES_SUBJECT_SIZE])
{
    snprintf(text, RULES_SUBJECT_SIZE, "%s:%s", is_role(a) ? "Role" : "User", name_of(a));
    return text;
}

/* A group that does not answer is passed over, since it must not hold up a revocation. The change itself names it. */
int rules_find_subject(struct admin *a, bool *exists, struct err *err)
{
    char subject[RULES_SUBJECT_SIZE];
    struct route *brokers = NULL;
    int rc = admin_targets(a, &brokers, err);
    bool has_answer = false;
    *exists = false;
    for (uint32_t i = 0; brokers && i < brokers->broker_count && !*exists; i++) {
        struct json_doc *doc;
        struct remoting_out q =
            is_role(a) ? accounts_request(AUTH_GET_ACL, "subject", str_of(rules_subject(a, subject)))
                       : accounts_request(AUTH_GET_USER, "username", str_of(name_of(a)));
        rc = accounts_load(a, &brokers->brokers[i], &q, &doc, err);
        has_answer |= rc == 0;
        *exists = doc;
        json_free(doc);
    }
    free(brokers);
    return has_answer ? 0 : rc;
}

int rules_require_subject(struct admin *a, struct err *err)
{
    bool exists;
    int rc = rules_find_subject(a, &exists, err);
    if (rc != 0 || exists)
        return rc;
    return err_set(err, ERR_NOT_FOUND, "no running broker has the %s %s", admin_name_option(a->verb)->name,
                   name_of(a));
}

/* A misspelt name must not pass for a revocation. But a group that is down may have the subject, so all are told. */
int rules_delete_subject(struct admin *a, int (*delete)(struct admin *a, struct err *err), struct err *err)
{
    struct err missing;
    bool is_missing = rules_require_subject(a, &missing) == ERR_NOT_FOUND;
    int rc = delete (a, err);
    return rc == 0 && is_missing ? err_set(err, ERR_NOT_FOUND, "%s", missing.text) : rc;
}

/* ---- its rules ---- */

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
        report_done(a, address, "%s: %s %.*s on %.*s", s->broker, name_of(a), (int)value_text(&what).len,
                    value_text(&what).p, (int)resource.len, resource.p);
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
static int change_rules(struct admin *a, const char *decision, rules_check *check, struct err *err)
{
    if (accounts_refuse_empty(a, 't', err) != 0 || accounts_refuse_empty(a, 'g', err) != 0)
        return err->code;
    if (admin_has_any(a, "tgr") == admin_has(a, 'A'))
        return err_set(err, ERR_INVALID, "give --topic, --group or --resources%s",
                       decision ? "" : ", or else --all");
    int rc = check(a, err);
    if (rc != 0)
        return rc;
    struct bld list = bld_of(SIZE_MAX);
    uint32_t count = add_resources(a, 't', "Topic:", &list);
    count += add_resources(a, 'g', "Group:", &list);
    count += add_resources(a, 'r', "", &list);
    bld_bytes(&list, "", 1);
    char subject[RULES_SUBJECT_SIZE];
    struct acl_change change = {.subject = rules_subject(a, subject),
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
                         "no running broker had a rule of %s for %.*s; %s describe lists its rules",
                         name_of(a), (int)resource.len, resource.p, admin_name_option(a->verb)->name);
    bld_drop(&list);
    return rc;
}

int rules_allow(struct admin *a, rules_check *check, struct err *err)
{
    return change_rules(a, "Allow", check, err);
}

int rules_deny(struct admin *a, rules_check *check, struct err *err)
{
    if (!admin_has(a, 'a'))
        admin_set(a, 'a', "All");
    return change_rules(a, "Deny", check, err);
}

int rules_revoke(struct admin *a, struct err *err)
{
    return change_rules(a, NULL, rules_require_subject, err);
}
