/* accounts.c - joins the brokers' lists of users and rules. It copies only members that it knows, and no password. */
#include "console/api/accounts.h"

#include "admin/connections.h"
#include "admin/plans/plan.h"
#include "common/auth/key_file.h"
#include "console/api/fanout.h"

#define USER_PREFIX "User:"
#define TIME_SHARES 5u /* A silent replica may take only one such share of requestTimeoutMs. */

/* The name is empty if the console has no key. */
static int read_own_name(const struct settings *settings, char name[ACCESS_KEY_MAX], struct err *err)
{
    struct access_key key = {0};
    int rc = settings->key_file ? key_file_read(settings->key_file, &key, err) : 0;
    memcpy(name, key.name, ACCESS_KEY_MAX);
    explicit_bzero(&key, sizeof key);
    return rc;
}

int accounts_protect_own(const struct settings *settings, const struct plan *plan, struct err *err)
{
    char subject[sizeof USER_PREFIX + ACCESS_KEY_MAX] = USER_PREFIX;
    if (read_own_name(settings, subject + strlen(USER_PREFIX), err) != 0)
        return err_set(err, ERR_NO_PERMISSION, "the console cannot tell which user it is: %s", err->text);
    for (uint32_t i = 0; i < plan->count; i++)
        if (strcmp(plan->steps[i].subject, subject) == 0)
            return err_set(err, ERR_NO_PERMISSION,
                           "the console signs as %s, and a change could lock it out: use mqadmin", subject);
    return 0;
}

static void put_texts(struct jw *w, const struct json *object, const char *key)
{
    jw_put_array(w, key);
    for (const struct json *item = json_first(object, key); item; item = item->next)
        jw_str(w, json_str(item));
    jw_end_array(w);
}

static void write_user(struct jw *w, const char *broker, const struct json *user)
{
    jw_object(w);
    jw_put_cstr(w, "broker", broker);
    jw_put_str(w, "name", json_get_str(user, "username"));
    jw_put_str(w, "userType", json_get_str(user, "userType"));
    jw_put_str(w, "userStatus", json_get_str(user, "userStatus"));
    put_texts(w, user, "roles");
    jw_end_object(w);
}

static void write_rules(struct jw *w, const char *broker, const struct json *acl)
{
    for (const struct json *policy = json_first(acl, "policies"); policy; policy = policy->next) {
        for (const struct json *rule = json_first(policy, "entries"); rule; rule = rule->next) {
            jw_object(w);
            jw_put_cstr(w, "broker", broker);
            jw_put_str(w, "subject", json_get_str(acl, "subject"));
            jw_put_str(w, "policyType", json_get_str(policy, "policyType"));
            jw_put_str(w, "resource", json_get_str(rule, "resource"));
            put_texts(w, rule, "actions");
            put_texts(w, rule, "sourceIps");
            jw_put_str(w, "decision", json_get_str(rule, "decision"));
            jw_end_object(w);
        }
    }
}

static void list(struct api_request *rq, int32_t code, const char *filter_field,
                 void (*write)(struct jw *w, const char *broker, const struct json *item))
{
    struct fanout *fanout = rq->carried;
    struct remoting_out request = request_with(code, filter_field, str_of(request_text(rq, "q", "")));
    fanout_ask(fanout, rq, &request);
    char own[ACCESS_KEY_MAX];
    struct err ignored; /* A plan will name the fault. */
    bool has_key = read_own_name(rq->settings, own, &ignored) == 0 && own[0];
    struct jw *w = reply_json(rq);
    jw_object(w);
    put_text(w, "ownUser", has_key ? own : NULL);
    jw_put_array(w, "rows");
    for (const struct target *t = fanout->targets; t < fanout->targets + fanout->count; t++)
        for (const struct json *item = t->answer ? json_root(t->answer)->first : NULL; item;
             item = item->next)
            write(w, t->broker.name, item);
    fanout_end_rows(w, fanout);
}

void accounts_list_users(struct api_request *rq)
{
    list(rq, AUTH_LIST_USER, "filter", write_user);
}

void accounts_list_rules(struct api_request *rq)
{
    list(rq, AUTH_LIST_ACL, "subjectFilter", write_rules);
}

static void write_connection(void *writer, const char *broker, const char *replica, const struct json *row)
{
    struct jw *w = writer;
    jw_object(w);
    jw_put_cstr(w, "broker", broker);
    jw_put_cstr(w, "replica", replica);
    jw_put_str(w, "address", json_get_str(row, "clientAddr"));
    jw_put_str(w, "protocol", json_get_str(row, "protocol"));
    if (put_unless_null(w, "id", json_get(row, "clientId")))
        jw_str(w, json_get_str(row, "clientId"));
    jw_put_i64(w, "lastRequestAt", json_get_i64(row, "lastRequestTimestamp", 0));
    jw_end_object(w);
}

void accounts_list_connections(struct api_request *rq)
{
    asker_wait_for(rq->asker, (uint32_t)rq->settings->request_timeout_ms / TIME_SHARES);
    struct site site = request_site(rq);
    struct route *groups;
    struct err err;
    if (site_brokers(site, &groups, &err) != 0) {
        reply_error(rq, &err);
        return;
    }
    struct jw *w = reply_rows(rq);
    int rc = connections_of_user(site, groups, rq->part[0], write_connection, w, &err);
    jw_end_array(w);
    put_text(w, "error", rc != 0 ? err.text : NULL);
    jw_end_object(w);
    free(groups);
}
