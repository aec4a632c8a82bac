/* accounts.c - reads, writes and shares users and rules as the steps of a plan; see accounts.h. */
#include "admin/plans/accounts.h"

#include "admin/plans/named.h"
#include "common/auth/rules.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/model/model.h"

#define USER_PREFIX  "User:"
#define ROLE_PREFIX  "Role:"
#define NO_SUCH_RULE "there was no such rule"
#define RULE_MEMBERS "actions, decision, policyType, resource, sourceIps"

static struct str name_of(const struct step *s)
{
    return str_of(s->subject + strlen(USER_PREFIX));
}

/* A misspelt "sourceIps" would otherwise open a rule to all addresses. `known` is a list with commas. */
static int check_members(const struct json *object, const char *what, const char *known, struct err *err)
{
    if (!object || object->type != JSON_OBJECT)
        return err_set(err, ERR_INVALID, "%s: an object is wanted", what);
    for (const struct json *member = object->first; member; member = member->next) {
        bool is_known = false;
        for (struct str rest = str_of(known); rest.len > 0;)
            is_known |= str_eq(str_trim(str_cut(&rest, ',')), member->key);
        if (!is_known)
            return err_set(err, ERR_INVALID, "%s: \"%.*s\" is none of %s", what, (int)member->key.len,
                           member->key.p, known);
    }
    return 0;
}

static int check_list(const struct json *object, const char *key, uint32_t max, struct err *err)
{
    const struct json *list = json_get(object, key);
    if (list && (list->type != JSON_ARRAY || json_count(list) > max))
        return err_set(err, ERR_INVALID, "%s: a list of up to %u items is wanted", key, max);
    return 0;
}

static int check_name(struct str name, const char *key, struct err *err)
{
    if (account_name_ok(name))
        return 0;
    return err_set(err, ERR_INVALID, "%s: a name has 1 to %u ASCII characters, without blanks and commas",
                   key, ACCOUNT_NAME_MAX);
}

/* RocketMQ takes any name, and its users must stay revocable. So a direct plan leaves the characters to the broker. */
static int check_subject(const struct plan *p, struct str name, const char *key, struct err *err)
{
    return p->context.target && name.len > 0 && name.len <= ACCOUNT_NAME_MAX ? 0 : check_name(name, key, err);
}

/* RocketMQ 5 gives only this remark if it has no store for accounts, which is its default. */
#define ROCKETMQ_ACCOUNTS_ERROR "An system error occurred"

/* RocketMQ sends no body for an empty list, and *out is then NULL. */
static int ask_list(struct plan *p, const char *broker, struct remoting_out *q, struct json_doc **out,
                    struct err *err)
{
    struct answer answer;
    *out = NULL;
    int rc = plan_ask(p, broker, q, STR(""), &answer, err);
    if (rc == ERR_INVALID && strstr(err->text, ROCKETMQ_ACCOUNTS_ERROR))
        rc = err_set(err, ERR_UNSUPPORTED, "%s cannot list its accounts; is its access control off?", broker);
    if (rc == 0 && answer_body(&answer).len > 0)
        rc = json_parse(answer_body(&answer), SITE_NODES_MAX, out, err);
    answer_release(&answer);
    return rc;
}

/* ---- users ---- */

static int set_user_value(char **value, const struct json *user, struct err *err)
{
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_array(&w, "roles");
    for (const struct json *role = json_first(user, "roles"); role; role = role->next)
        jw_str(&w, json_str(role));
    jw_end_array(&w);
    jw_put_str(&w, "userStatus", json_get_str(user, "userStatus"));
    jw_put_str(&w, "userType", json_get_str(user, "userType"));
    jw_end_object(&w);
    return value_take(value, &text) ? 0 : err_set(err, ERR_TOO_LARGE, "the settings of a user are too long");
}

static int write_setting(struct jw *w, const struct model_row *row, const struct json *given, struct err *err)
{
    char spelt[MODEL_TEXT_SIZE];
    jw_key(w, row->name);
    if (row->type != MODEL_ROLE_NAMES) {
        int rc = model_check(row, json_str(given), spelt, err);
        jw_cstr(w, rc == 0 ? spelt : "");
        return rc;
    }
    if (given->type != JSON_ARRAY || json_count(given) > row->max)
        return err_set(err, ERR_INVALID, "%s: a list of up to %d items is wanted", row->name, (int)row->max);
    int rc = 0;
    for (const struct json *role = given->first; role && rc == 0; role = role->next)
        rc = check_name(json_str(role), row->name, err);
    jw_node(w, given);
    return rc;
}

/* Writes the members that the change sets, in their one spelling, and names their fields. A repeated createUser leaves
 * the roles that it does not name. */
static int write_settings(struct jw *w, struct step *s, const struct json *settings, bool creates,
                          struct err *err)
{
    int rc = settings ? check_members(settings, "settings", "roles, userStatus, userType", err) : 0;
    for (const struct model_row *row = model_rows(MODEL_USER); row && rc == 0; row = model_next(row)) {
        const struct json *given = json_get(settings, row->name);
        char field[MODEL_TEXT_SIZE];
        if (given) {
            rc = write_setting(w, row, given, err);
        } else if (creates && row->usual) {
            jw_put_cstr(w, row->name, row->usual);
        } else if (creates && row->id == ROW_ROLES && !s->is_before_unknown) {
            jw_put_array(w, row->name);
            jw_end_array(w);
        } else {
            continue;
        }
        share_names_add(&s->named, model_field(row, field), STR(""));
    }
    return rc;
}

static int change_user(struct step *s, const struct json *settings, struct str password, bool creates,
                       struct err *err)
{
    if ((password.len > 0 || creates) && !account_secret_ok(password))
        return err_set(
            err, ERR_INVALID,
            "password: 1 to %u bytes are wanted, with no control character and no blank at the ends",
            ACCOUNT_SECRET_MAX);
    if (creates)
        share_names_add(&s->named, FIELD_DEFINITION, STR(""));
    if (password.len > 0) {
        s->password = mem_copy(password.p, password.len);
        share_names_add(&s->named, FIELD_PASSWORD, STR(""));
    }
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    struct json_doc *before = value_parse(s->before), *changes = NULL;
    jw_object(&w);
    int rc = write_settings(&w, s, settings, creates, err);
    if (rc == 0) {
        jw_end_object(&w);
        rc = json_parse(value_text(&text), SITE_NODES_MAX, &changes, err);
    }
    if (rc == 0 && !value_set_merged(&s->after, json_root(before), json_root(changes)))
        rc = err_set(err, ERR_TOO_LARGE, "the settings of %s are too long", s->subject);
    json_free(changes);
    json_free(before);
    bld_drop(&text);
    return rc;
}

int accounts_change_user(struct step *s, const struct json *settings, struct str password, struct err *err)
{
    return change_user(s, settings, password, !s->before, err);
}

/* RocketMQ gives this remark with every success. Its subcommands print it, as they did in earlier releases. */
#define ROCKETMQ_USUAL_REMARK "not set any response code"

/* Deleting what is not there succeeds, and the broker remarks on that. */
static int tell(struct plan *p, struct step *s, struct remoting_out *q, struct bld *body, struct err *err)
{
    struct answer answer;
    int rc = plan_tell(p, s->broker, q, value_text(body), &answer, err);
    if (rc == 0 && answer.remark.len > 0 && !s->remark &&
        !(json_get_bool(p->args, "adds", false) && str_is(answer.remark, ROCKETMQ_USUAL_REMARK)))
        s->remark = mem_copy(answer.remark.p, answer.remark.len);
    answer_release(&answer);
    bld_drop(body);
    return rc;
}

/* It reads from the list, because the answer about a single user has the password. */
static int read_user(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    struct remoting_out q = request_with(AUTH_LIST_USER, "filter", name_of(s));
    struct json_doc *doc;
    int rc = ask_list(p, s->broker, &q, &doc, err);
    for (const struct json *user = doc ? json_root(doc)->first : NULL; user; user = user->next)
        if (str_eq(json_get_str(user, "username"), name_of(s)))
            rc = set_user_value(&s->now, user, err);
    json_free(doc);
    return rc;
}

/* It leaves out what the change does not name, so that a new password cannot undo somebody's revocation. */
static void write_user_body(struct bld *body, const struct step *s)
{
    struct json_doc *after = value_parse(s->after);
    struct jw w = jw_of(body);
    jw_object(&w);
    jw_put_str(&w, "username", name_of(s));
    for (const struct json *m = json_root(after)->first; m; m = m->next) {
        char field[MODEL_TEXT_SIZE];
        if (!share_names_has(&s->named, model_field(model_find(MODEL_USER, m->key), field)))
            continue;
        jw_key_str(&w, m->key);
        jw_node(&w, m);
    }
    if (s->password)
        jw_put_cstr(&w, "password", s->password);
    jw_end_object(&w);
    json_free(after);
}

static int write_user(struct plan *p, struct step *s, uint32_t count, struct err *err)
{
    (void)count;
    bool creates = !s->before && share_names_has(&s->named, FIELD_DEFINITION);
    int32_t code = !s->after ? AUTH_DELETE_USER : creates ? AUTH_CREATE_USER : AUTH_UPDATE_USER;
    struct remoting_out q = request_with(code, "username", name_of(s));
    struct bld body = bld_of(VALUE_MAX_BYTES);
    if (s->after)
        write_user_body(&body, s);
    return tell(p, s, &q, &body, err);
}

static void weigh_user(struct plan *p, struct step *s)
{
    if (!s->password)
        plan_spare_equal(p, s);
    else if (s->before)
        plan_warn(p, "passwordReplaced");
    if (s->before && !s->after)
        plan_warn(p, "rulesDeleted");
    if (value_member_is(s->after, "userType", "Super") && !value_member_is(s->before, "userType", "Super"))
        plan_warn(p, "becomesSuper");
}

const struct step_kind user_kind = {.name = "user",
                                    .of_subjects = true,
                                    .is_hidden = true,
                                    .read = read_user,
                                    .write = write_user,
                                    .weigh = weigh_user};

/* ---- rules ---- */

/* Keeps a name that our brokers refuse, such as one in Chinese, as it is. RocketMQ takes it. */
static int parse_any_resource(struct str text, struct resource *out, struct err *err)
{
    int rc = resource_parse(text, out, err);
    struct str name = text, type = str_cut(&name, ':');
    char stand_in[RESOURCE_TEXT_SIZE];
    snprintf(stand_in, sizeof stand_in, "%.*s:x", (int)type.len, type.p);
    if (rc == 0 || name.len == 0 || name.len > RESOURCE_NAME_MAX ||
        resource_parse(str_of(stand_in), out, &(struct err){0}) != 0)
        return rc;
    out->name_len = (uint32_t)name.len;
    return str_copy(name, out->name, sizeof out->name) ? 0 : rc;
}

static int parse_rule(const struct json *entry, struct str policy, struct rule *r, struct err *err)
{
    int rc = policy_parse(policy, &r->policy, err);
    rc = rc != 0 ? rc : parse_any_resource(json_get_str(entry, "resource"), &r->resource, err);
    rc = rc != 0 ? rc : decision_parse(json_get_str(entry, "decision"), &r->allows, err);
    rc = rc != 0 ? rc : check_list(entry, "sourceIps", RULE_SOURCES_MAX, err);
    for (const struct json *word = json_first(entry, "actions"); word && rc == 0; word = word->next)
        rc = action_parse(json_str(word), &r->actions, err);
    for (const struct json *text = json_first(entry, "sourceIps"); text && rc == 0; text = text->next)
        rc = source_parse(json_str(text), &r->sources[r->source_count++], err);
    return rc == 0 && r->actions == 0 ? err_set(err, ERR_INVALID, "actions: a rule needs a list of them")
                                      : rc;
}

const struct rule *accounts_rule_of(const char *value, struct rule *out)
{
    struct json_doc *doc = value_parse(value);
    struct err ignored;
    *out = (struct rule){0};
    int rc = parse_rule(json_root(doc), json_get_str(json_root(doc), "policyType"), out, &ignored);
    json_free(doc);
    return value && rc == 0 ? out : NULL;
}

static void write_rule_value(char **value, struct rule r)
{
    char resource[RESOURCE_TEXT_SIZE], source[SOURCE_TEXT_SIZE];
    resource_text(&r.resource, resource);
    struct bld text = bld_of(VALUE_MAX_BYTES);
    struct jw w = jw_of(&text);
    jw_object(&w);
    jw_put_array(&w, "actions");
    while (r.actions != 0)
        jw_cstr(&w, actions_next(&r.actions));
    jw_end_array(&w);
    jw_put_cstr(&w, "decision", decision_name(r.allows));
    jw_put_cstr(&w, "policyType", policy_name(r.policy));
    jw_put_cstr(&w, "resource", resource);
    jw_put_array(&w, "sourceIps");
    for (uint32_t i = 0; i < r.source_count; i++) {
        source_text(&r.sources[i], source);
        jw_cstr(&w, source);
    }
    jw_end_array(&w);
    jw_end_object(&w);
    ENSURE(value_take(value, &text));
}

static int set_rule_value(char **value, const struct json *entry, struct str policy, struct err *err)
{
    struct rule r = {0};
    if (parse_rule(entry, policy, &r, err) != 0)
        return ERR_INVALID;
    write_rule_value(value, r);
    return 0;
}

static void add_rule_field(struct share_names *fields, const struct rule *r)
{
    char prefix[sizeof FIELD_RULE "Default:"], text[RESOURCE_TEXT_SIZE];
    snprintf(prefix, sizeof prefix, FIELD_RULE "%s:", policy_name(r->policy));
    resource_text(&r->resource, text);
    share_names_add(fields, prefix, str_of(text));
}

static int name_rule(struct share_names *fields, struct str policy, struct str resource, struct err *err)
{
    struct rule r;
    if (policy_parse(policy, &r.policy, err) != 0 || resource_parse(resource, &r.resource, err) != 0)
        return ERR_INVALID;
    add_rule_field(fields, &r);
    return 0;
}

static int name_step(struct step *s, const struct json *rule, struct err *err)
{
    if (check_members(rule, "rule", RULE_MEMBERS, err) != 0)
        return ERR_INVALID;
    return name_rule(&s->named, json_get_str(rule, "policyType"), json_get_str(rule, "resource"), err);
}

int accounts_set_rule(struct step *s, const struct json *rule, struct err *err)
{
    int rc = name_step(s, rule, err);
    return rc != 0 ? rc : set_rule_value(&s->after, rule, json_get_str(rule, "policyType"), err);
}

struct rule_key {
    struct str policy, resource;
};

static struct rule_key key_of(const struct step *s)
{
    ENSURE(s->named.count == 1);
    struct str rest = str_of(s->named.at[0] + strlen(FIELD_RULE)), policy = str_cut(&rest, ':');
    return (struct rule_key){policy, rest};
}

static const struct json *find_item(const struct json *list, const char *key, struct str value)
{
    const struct json *item = list ? list->first : NULL;
    while (item && !str_eq(json_get_str(item, key), value))
        item = item->next;
    return item;
}

static int read_rules(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct remoting_out q = request_with(AUTH_LIST_ACL, "subjectFilter", str_of(run->subject));
    if (count == 1)
        remoting_put_str(&q, "resourceFilter", key_of(run).resource);
    struct json_doc *doc;
    int rc = ask_list(p, run->broker, &q, &doc, err);
    const struct json *acl = find_item(json_root(doc), "subject", str_of(run->subject));
    for (struct step *s = run; s < run + count && rc == 0; s++) {
        struct rule_key key = key_of(s);
        const struct json *policy = find_item(json_get(acl, "policies"), "policyType", key.policy);
        const struct json *entry = find_item(json_get(policy, "entries"), "resource", key.resource);
        if (entry)
            rc = set_rule_value(&s->now, entry, key.policy, err);
    }
    json_free(doc);
    return rc;
}

static void write_rules_body(struct bld *body, const struct step *run, uint32_t count)
{
    struct jw w = jw_of(body);
    jw_object(&w);
    jw_put_cstr(&w, "subject", run->subject);
    jw_put_array(&w, "policies");
    jw_object(&w);
    jw_put_str(&w, "policyType", key_of(run).policy);
    jw_put_array(&w, "entries");
    for (const struct step *s = run; s < run + count; s++)
        if (s->result == STEP_PLANNED)
            jw_raw(&w, str_of(s->after));
    jw_end_array(&w);
    jw_end_object(&w);
    jw_end_array(&w);
    jw_end_object(&w);
}

/* One request sets many rules of one policy type, but deletes only one, or without a resource all. */
static int write_rules(struct plan *p, struct step *run, uint32_t count, struct err *err)
{
    struct rule_key key = key_of(run);
    for (const struct step *s = run; s < run + count && count > 1; s++)
        if (!s->after || !str_eq(key_of(s).policy, key.policy))
            return ERR_UNSUPPORTED;
    /* RocketMQ does not tell whether it had the rule. A failed read must not hold up a revocation. */
    if (!run->after && key.resource.len > 0 && json_get_bool(p->args, "adds", false) && !run->remark &&
        read_rules(p, run, 1, &(struct err){0}) == 0 && !run->now)
        run->remark = mem_copy(NO_SUCH_RULE, strlen(NO_SUCH_RULE));
    int32_t code = json_get_bool(p->args, "updates", false) ? AUTH_UPDATE_ACL : AUTH_CREATE_ACL;
    struct remoting_out q = request_of(run->after ? code : AUTH_DELETE_ACL);
    remoting_put_str(&q, "subject", str_of(run->subject));
    struct bld body = bld_of(PLAN_TEXT_MAX_BYTES);
    if (run->after) {
        write_rules_body(&body, run, count);
    } else if (key.resource.len > 0) {
        remoting_put_str(&q, "policyType", key.policy);
        remoting_put_str(&q, "resource", key.resource);
    }
    return tell(p, run, &q, &body, err);
}

const struct step_kind rule_kind = {.name = "rule",
                                    .of_subjects = true,
                                    .is_hidden = true,
                                    .run_max = ACCOUNT_RULES_MAX,
                                    .of_queues = true,
                                    .read = read_rules,
                                    .write = write_rules,
                                    .weigh = plan_spare_equal};

/* ---- all of a broker group ---- */

static int gather_user(struct plan *p, const char *broker, const struct json *user, struct err *err)
{
    struct str name = json_get_str(user, "username");
    char subject[sizeof USER_PREFIX + ACCOUNT_NAME_MAX];
    snprintf(subject, sizeof subject, USER_PREFIX "%.*s", (int)name.len, name.p);
    return set_user_value(&named_add_one(p, &user_kind, broker, str_of(subject))->before, user, err);
}

static int gather_rules(struct plan *p, const char *broker, const struct json *acl, struct err *err)
{
    struct str subject = json_get_str(acl, "subject");
    if (!str_starts(subject, USER_PREFIX) && !str_starts(subject, ROLE_PREFIX))
        return err_set(err, ERR_MALFORMED, "%s lists rules that belong to no user or role", broker);
    int rc = 0;
    for (const struct json *policy = json_first(acl, "policies"); policy; policy = policy->next) {
        struct str type = json_get_str(policy, "policyType");
        for (const struct json *entry = json_first(policy, "entries"); entry && rc == 0;
             entry = entry->next) {
            struct step *s = named_add_one(p, &rule_kind, broker, subject);
            rc = name_rule(&s->named, type, json_get_str(entry, "resource"), err);
            rc = rc != 0 ? rc : set_rule_value(&s->before, entry, type, err);
        }
    }
    return rc;
}

static int gather_list(struct plan *p, const char *broker, int32_t code, struct err *err)
{
    struct remoting_out q = request_of(code);
    struct json_doc *doc;
    int rc = ask_list(p, broker, &q, &doc, err);
    for (const struct json *row = doc ? json_root(doc)->first : NULL; row && rc == 0; row = row->next)
        rc = code == AUTH_LIST_USER ? gather_user(p, broker, row, err) : gather_rules(p, broker, row, err);
    json_free(doc);
    return rc;
}

int accounts_gather(struct plan *p, const char *broker, struct err *err)
{
    int rc = gather_list(p, broker, AUTH_LIST_USER, err);
    return rc != 0 ? rc : gather_list(p, broker, AUTH_LIST_ACL, err);
}

/* ---- previews ---- */

/* A direct plan reads nothing, so that no failed read holds up a revocation. The broker checks what exists. */
static int add_steps(struct plan *p, const struct step_kind *kind, const char *prefix, struct str name,
                     struct err *err)
{
    char subject[sizeof USER_PREFIX + ACCOUNT_NAME_MAX];
    snprintf(subject, sizeof subject, "%s%.*s", prefix, (int)name.len, name.p);
    for (uint32_t i = 0; i < p->cluster->broker_count; i++)
        if (plan_selects_broker(p, &p->cluster->brokers[i]))
            named_add_one(p, kind, p->cluster->brokers[i].name, str_of(subject))->is_before_unknown =
                p->context.target;
    if (p->context.target)
        return 0;
    p->members =
        members_load(p->context.site, p->cluster, json_get_str(p->args, "cluster"), MEMBERS_FOR_ACCOUNTS);
    if (members_first_absent(&p->members))
        plan_warn(p, "groupFollows");
    return p->count > 0 ? 0 : err_set(err, ERR_NOT_FOUND, "no nameserver knows such a broker");
}

static int add_user(struct plan *p, const char *arguments, struct err *err)
{
    struct str name = json_get_str(p->args, "user");
    if (check_members(p->args, "args", arguments, err) != 0 || check_subject(p, name, "user", err) != 0)
        return ERR_INVALID;
    int rc = add_steps(p, &user_kind, USER_PREFIX, name, err);
    return rc != 0 || p->context.target ? rc : plan_read(p, 0, err);
}

static int keep_existing(struct plan *p, const char *what, struct err *err)
{
    if (!p->context.target)
        plan_keep(p, step_has_before);
    return p->count > 0 ? 0 : err_set(err, ERR_NOT_FOUND, "no broker has such a %s", what);
}

/* Perhaps only a group that is down has what is to be deleted, so the steps stay for the catalogue's sake. */
static int keep_deletions(struct plan *p, const char *what, struct err *err)
{
    return members_first_absent(&p->members) ? 0 : keep_existing(p, what, err);
}

static int change_users(struct plan *p, bool creates, struct err *err)
{
    const struct json *settings = json_get(p->args, "settings"), *password = json_get(p->args, "password");
    if (password && json_str(password).len == 0)
        return err_set(err, ERR_INVALID, "password: a text that is not empty is wanted");
    int rc = 0;
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = change_user(&p->steps[i], settings, json_str(password), creates, err);
    return rc;
}

int preview_create_user(struct plan *p, struct err *err)
{
    int rc = add_user(p, "cluster, password, settings, user", err);
    for (const struct step *s = p->steps; rc == 0 && s < p->steps + p->count; s++)
        if (s->before)
            rc = err_set(err, ERR_EXISTS, "%s exists already on %s", s->subject, s->broker);
    return rc != 0 ? rc : change_users(p, true, err);
}

int preview_change_user(struct plan *p, struct err *err)
{
    int rc = add_user(p, "cluster, password, settings, user", err);
    rc = rc != 0 ? rc : keep_existing(p, "user", err);
    return rc != 0 ? rc : change_users(p, false, err);
}

int preview_delete_user(struct plan *p, struct err *err)
{
    int rc = add_user(p, "cluster, user", err);
    return rc != 0 ? rc : keep_deletions(p, "user", err);
}

/* A step's `now` marks the groups that have the rule's user. */
static bool has_user(const struct step *s)
{
    return s->now;
}

static int keep_groups_with_user(struct plan *p, struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = read_user(p, &p->steps[i], 1, err);
    plan_keep(p, has_user);
    for (uint32_t i = 0; i < p->count; i++)
        value_set(&p->steps[i].now, NULL);
    return rc != 0 || p->count > 0 ? rc : err_set(err, ERR_NOT_FOUND, "no broker has such a user");
}

/* As at brokers, the word before the colon may have any case. */
static int add_rule_steps(struct plan *p, struct err *err)
{
    struct str name = json_get_str(p->args, "subject");
    int kind = model_word_index("User, Role", str_cut(&name, ':'), NULL);
    if (kind < 0)
        return err_set(err, ERR_INVALID, "subject must be User:NAME or Role:NAME");
    int rc = check_subject(p, name, "subject", err);
    rc = rc != 0 ? rc : add_steps(p, &rule_kind, kind == 0 ? USER_PREFIX : ROLE_PREFIX, name, err);
    return rc != 0 || kind != 0 || p->context.target ? rc : keep_groups_with_user(p, err);
}

static int add_rule(struct plan *p, struct err *err)
{
    int rc = check_members(p->args, "args", "cluster, rule, subject", err);
    rc = rc != 0 ? rc : add_rule_steps(p, err);
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = name_step(&p->steps[i], json_get(p->args, "rule"), err);
    return rc != 0 ? rc : plan_read(p, 0, err);
}

int preview_set_rule(struct plan *p, struct err *err)
{
    int rc = add_rule(p, err);
    for (uint32_t i = 0; i < p->count && rc == 0; i++)
        rc = accounts_set_rule(&p->steps[i], json_get(p->args, "rule"), err);
    return rc;
}

int preview_delete_rule(struct plan *p, struct err *err)
{
    int rc = add_rule(p, err);
    return rc != 0 ? rc : keep_deletions(p, "rule", err);
}

/* RocketMQ takes names of resources that our brokers refuse, and their rules must stay deletable. */
static int name_deletion(struct step *s, const struct json *rule, struct err *err)
{
    enum policy_type policy;
    struct str resource = json_get_str(rule, "resource");
    int rc = name_step(s, rule, err);
    if (rc == 0 || !memchr(resource.p, ':', resource.len) ||
        policy_parse(json_get_str(rule, "policyType"), &policy, err) != 0)
        return rc;
    share_names_add(&s->named,
                    policy == POLICY_CUSTOM ? FIELD_RULE "Custom:" : FIELD_RULE "Default:", resource);
    return 0;
}

static bool have_same_sources(const struct rule *a, const struct rule *b)
{
    return a->source_count == b->source_count &&
           memcmp(a->sources, b->sources, a->source_count * sizeof a->sources[0]) == 0;
}

/* A subject has one rule for each resource. To replace it could drop a right or a ban that nobody has named. */
static int keep_present_actions(struct plan *p, struct step *s, struct rule *r, struct err *err)
{
    bool bans_everywhere = !r->allows && r->source_count == 0;
    if (bans_everywhere && r->actions == ACTIONS_ALL)
        return 0;
    struct rule present;
    int rc = read_rules(p, s, 1, err);
    if (rc == 0 && accounts_rule_of(s->now, &present)) {
        bool has_same_sources = have_same_sources(r, &present);
        if (has_same_sources && r->allows == present.allows)
            r->actions |= present.actions;
        else if (present.actions & ~r->actions || !(has_same_sources || bans_everywhere))
            rc = err_set(
                err, ERR_INVALID,
                "nothing was changed: %s can have one rule for a resource, and has %s; revoke it first",
                s->subject, s->now);
    }
    value_set(&s->now, NULL);
    return rc;
}

/* The broker checks the resource's name. */
static int set_direct_rule(struct plan *p, struct step *s, const struct json *rule, struct err *err)
{
    struct rule r = {0};
    if (check_members(rule, "rule", RULE_MEMBERS, err) != 0 ||
        parse_rule(rule, json_get_str(rule, "policyType"), &r, err) != 0)
        return ERR_INVALID;
    add_rule_field(&s->named, &r);
    int rc = json_get_bool(p->args, "adds", false) ? keep_present_actions(p, s, &r, err) : 0;
    write_rule_value(&s->after, r);
    return rc;
}

/* All groups get the first one's rule. What a group that is down allows is unknown. */
int accounts_check_additions(const struct plan *first, const struct plan *p, struct err *err)
{
    const struct json *entry = json_get_bool(p->args, "adds", false) ? json_first(p->args, "rules") : NULL;
    const struct cluster_member *absent = members_first_absent(p->context.members);
    for (uint32_t i = 0; entry && json_get(entry, "decision"); i++, entry = entry->next) {
        const struct step *s = &p->steps[i];
        struct rule named = {0}, sum;
        bool differs = strcmp(s->after, first->steps[i].after) != 0;
        bool allows_more = parse_rule(entry, json_get_str(entry, "policyType"), &named, err) == 0 &&
                           accounts_rule_of(s->after, &sum) && sum.allows && sum.actions != named.actions;
        if (differs || (absent && allows_more))
            return err_set(err, ERR_INVALID,
                           "nothing was changed: %s %s rule for %s; name all the actions that it shall have",
                           differs ? s->broker : absent->group.name,
                           differs ? "has another" : "is down, and may have another", key_of(s).resource.p);
    }
    return 0;
}

int preview_direct_rules(struct plan *p, struct err *err)
{
    ENSURE(p->context.target);
    int rc = check_list(p->args, "rules", ACCOUNT_RULES_MAX, err);
    for (const struct json *rule = json_first(p->args, "rules"); rule && rc == 0; rule = rule->next) {
        rc = add_rule_steps(p, err);
        if (rc != 0)
            break;
        struct step *s = &p->steps[p->count - 1];
        if (json_get(rule, "decision"))
            rc = set_direct_rule(p, s, rule, err);
        else if (json_get(rule, "resource"))
            rc = name_deletion(s, rule, err);
        else
            share_names_add(&s->named, FIELD_RULE, STR(""));
    }
    return rc;
}
