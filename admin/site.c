/* site.c - see site.h. */
#include "admin/site.h"

#include <stdlib.h>

#include "common/config/conf.h"

#define SETTINGS_BYTES_MAX (16u << 20) /* Limits the settings of a server, as JSON. */

int site_error_of(int32_t response_code, int otherwise)
{
    switch (response_code) {
    case RC_TOPIC_NOT_EXIST:
        return ERR_NO_ROUTE;
    case RC_QUERY_NOT_FOUND:
    case RC_SUBSCRIPTION_GROUP_NOT_EXIST:
    case RC_CONSUMER_NOT_ONLINE:
        return ERR_NOT_FOUND;
    case RC_NOT_SUPPORTED:
        return ERR_UNSUPPORTED;
    case RC_INVALID_PARAMETER:
        return ERR_INVALID;
    default:
        return otherwise;
    }
}

/* A refusal is released and becomes an error. Any other answer stays only if it is wanted. */
static int check(const char *address, struct answer *r, bool is_wanted, struct err *err)
{
    int rc = 0;
    if (r->code != RC_SUCCESS && answer_i64(r, FIELD_BEFORE, 0) <= 0) /* a page of a search may be empty */
        rc = err_set(err, site_error_of(r->code, ERR_IO), "%s answered %d: %.*s", address, r->code,
                     (int)r->remark.len, r->remark.p);
    if (rc != 0 || !is_wanted)
        answer_release(r);
    return rc;
}

int site_ask_address(struct site site, const char *address, struct remoting_out *q, struct str body,
                     struct answer *answer, struct err *err)
{
    struct answer unwanted;
    int rc = ask(site.asker, address, q, body.p, body.len, answer ? answer : &unwanted, err);
    return rc != 0 ? rc : check(address, answer ? answer : &unwanted, answer != NULL, err);
}

int site_reach_group(struct site site, const struct route_broker *b, struct remoting_out *q, struct str body,
                     struct answer *answer, const char **address, struct err *err)
{
    int rc = err_set(err, ERR_NOT_FOUND, "broker %s has no address", b->name);
    for (uint32_t i = 0; i < b->replica_count && rc != 0; i++) {
        rc = ask(site.asker, b->replicas[i].address, q, body.p, body.len, answer, err);
        if (address)
            *address = b->replicas[i].address;
    }
    return ask_round_ended(rc, b->replica_count, err);
}

int site_ask_group(struct site site, const struct route_broker *b, struct remoting_out *q, struct str body,
                   struct answer *answer, struct err *err)
{
    const char *address = "";
    struct answer unwanted;
    int rc = site_reach_group(site, b, q, body, answer ? answer : &unwanted, &address, err);
    return rc != 0 ? rc : check(address, answer ? answer : &unwanted, answer != NULL, err);
}

int site_ask_namesrv(struct site site, struct remoting_out *q, struct answer *answer, struct err *err)
{
    int rc = err_set(err, ERR_INVALID, NO_NAMESRV);
    for (uint32_t i = 0; i < site.namesrv->count && rc != 0; i++)
        rc = site_ask_address(site, site.namesrv->at[i], q, STR(""), answer, err);
    return ask_round_ended(rc, site.namesrv->count, err);
}

int site_parse(struct answer *answer, struct json_doc **out, struct err *err)
{
    int rc = json_parse(answer_body(answer), SITE_NODES_MAX, out, err);
    answer_release(answer);
    return rc;
}

static int put_setting(void *w, uint32_t line, struct str key, struct str value)
{
    (void)line;
    jw_key_str(w, key);
    jw_str(w, value);
    return 0;
}

int site_parse_settings(struct answer *answer, struct json_doc **out, struct err *err)
{
    struct bld text = bld_of(SETTINGS_BYTES_MAX);
    struct jw w = jw_of(&text);
    jw_object(&w);
    conf_each_property(answer_body(answer), put_setting, &w);
    jw_end_object(&w);
    answer_release(answer);
    return site_parse(&(struct answer){.body = bld_take(&text)}, out, err);
}

int site_group_json(struct site site, const struct route_broker *b, struct remoting_out *q,
                    struct json_doc **out, struct err *err)
{
    struct answer r;
    int rc = site_ask_group(site, b, q, STR(""), &r, err);
    *out = NULL;
    return rc != 0 ? rc : site_parse(&r, out, err);
}

int site_namesrv_json(struct site site, struct remoting_out *q, struct json_doc **out, struct err *err)
{
    struct answer r;
    int rc = site_ask_namesrv(site, q, &r, err);
    *out = NULL;
    return rc != 0 ? rc : site_parse(&r, out, err);
}

int site_address_json(struct site site, const char *address, struct remoting_out *q, struct json_doc **out,
                      struct err *err)
{
    struct answer r;
    int rc = site_ask_address(site, address, q, STR(""), &r, err);
    *out = NULL;
    return rc != 0 ? rc : site_parse(&r, out, err);
}

const struct json *site_first(const struct json_doc *doc, const char *key)
{
    return json_first(json_root(doc), key);
}

struct route_broker site_group_at(const char *address)
{
    struct route_broker b = {.replica_count = 1};
    snprintf(b.replicas[0].address, sizeof b.replicas[0].address, "%s", address);
    return b;
}

int site_route(struct site site, const char *topic, struct route **out, struct err *err)
{
    int rc = err_set(err, ERR_NO_ROUTE, "nobody to ask for the route of topic %s", topic);
    for (uint32_t i = 0; i < site.namesrv->count; i++) {
        struct remoting_out q = request_with(GET_ROUTEINFO_BY_TOPIC, "topic", str_of(topic));
        remoting_put_bool(&q, "acceptStandardJsonOnly", true);
        struct answer r;
        rc = ask(site.asker, site.namesrv->at[i], &q, NULL, 0, &r, err);
        if (rc != 0)
            continue;
        if (r.code == RC_TOPIC_NOT_EXIST)
            rc = err_set(err, ERR_NO_ROUTE, "topic %s is not known at %s", topic, site.namesrv->at[i]);
        else if (r.code != RC_SUCCESS)
            rc = err_set(err, ERR_IO, "%s answered %d: %.*s", site.namesrv->at[i], r.code, (int)r.remark.len,
                         r.remark.len > 0 ? r.remark.p : "");
        else
            rc = route_parse(answer_body(&r), out, err);
        answer_release(&r);
        if (rc == 0 || rc == ERR_NO_ROUTE)
            return rc;
    }
    return ask_round_ended(rc, site.namesrv->count, err);
}

int site_brokers(struct site site, struct route **out, struct err *err)
{
    struct remoting_out q = request_of(GET_BROKER_CLUSTER_INFO);
    struct answer r;
    int rc = site_ask_namesrv(site, &q, &r, err);
    if (rc != 0)
        return rc;
    rc = route_parse(answer_body(&r), out, err);
    answer_release(&r);
    return rc;
}

int site_broker_name(struct site site, const struct route_broker *b, char name[ROUTE_NAME_MAX],
                     struct err *err)
{
    struct route *all = NULL;
    memcpy(name, b->name, ROUTE_NAME_MAX);
    int rc = name[0] ? 0 : site_brokers(site, &all, err);
    for (uint32_t i = 0; all && i < all->broker_count; i++)
        if (route_has_address(&all->brokers[i], str_of(b->replicas[0].address)))
            memcpy(name, all->brokers[i].name, ROUTE_NAME_MAX);
    free(all);
    if (rc == 0 && !name[0])
        rc = err_set(err, ERR_NOT_FOUND, "no nameserver knows a broker at %s", b->replicas[0].address);
    return rc;
}

int site_ask_offset(struct site site, const struct route_broker *b, struct remoting_out *q, int64_t *offset,
                    struct err *err)
{
    struct answer r;
    int rc = site_ask_group(site, b, q, STR(""), &r, err);
    if (rc != 0)
        return rc;
    if (!str_to_i64(answer_str(&r, "offset"), offset))
        rc = err_set(err, ERR_MALFORMED, "broker %s has answered without an offset", b->name);
    answer_release(&r);
    return rc;
}
