/* queue_order.c - reads, edits and writes a topic's orderTopicConf at the nameservers. */
#include "admin/queue_order.h"

#include <inttypes.h>
#include <stdlib.h>

#include "admin/operations.h"
#include "common/base/cut.h"

#define ORDER_MAX_BYTES (1u << 20) /* Limits an edited order. */

enum edit {
    EDIT_RESIZE, /* A group that has queues gets the new number. 0 removes its entry. */
    EDIT_ADD,    /* The group gets the number, which may be 0. It comes last if it is not listed. */
    EDIT_REOPEN  /* A group that is listed with 0 gets the number. */
};

static void append(struct bld *out, const char *broker, int64_t queues)
{
    bld_fmt(out, "%s%s:%" PRId64, out->b ? ";" : "", broker, queues);
}

/* Writes the edited `order` to the empty `out`. The other groups keep their places, because producers choose a queue by
 * its place. */
static void edit_order(struct str order, const char *broker, int64_t queues, enum edit edit, struct bld *out)
{
    ENSURE(!out->b);
    bool is_listed = false;
    while (order.len > 0) {
        struct str item = str_cut(&order, ';'), count = item;
        bool is_own = str_is(str_cut(&count, ':'), broker);
        is_listed |= is_own;
        if (item.len == 0 || (is_own && edit == EDIT_RESIZE && queues == 0))
            continue;
        if (is_own && (edit == EDIT_ADD || edit == (str_is(count, "0") ? EDIT_REOPEN : EDIT_RESIZE)))
            append(out, broker, queues);
        else
            bld_fmt(out, "%s%.*s", out->b ? ";" : "", (int)item.len, item.p);
    }
    if (edit == EDIT_ADD && !is_listed)
        append(out, broker, queues);
}

static struct remoting_out *about_order(struct remoting_out *q, int32_t code, const char *topic)
{
    *q = request_with(code, "namespace", STR(ORDER_NAMESPACE));
    remoting_put_str(q, "key", str_of(topic));
    return q;
}

static int put_at(struct site site, const char *address, const char *topic, const struct bld *order,
                  struct err *err)
{
    if (order->full)
        return err_set(err, ERR_TOO_LARGE, "the orderTopicConf of %s is too long", topic);
    struct remoting_out q;
    remoting_put_str(about_order(&q, order->b ? PUT_KV_CONFIG : DELETE_KV_CONFIG, topic), "value",
                     buf_str(order->b));
    return site_ask_address(site, address, &q, STR(""), NULL, err);
}

/* Brokers that answer in a nameserver's place keep no keys. */
static int follow_at(struct site site, const char *address, const char *topic, const char *broker,
                     int64_t queues, enum edit edit, struct err *err)
{
    struct remoting_out q;
    struct answer old;
    int rc = site_ask_address(site, address, about_order(&q, GET_KV_CONFIG, topic), STR(""), &old, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND || rc == ERR_UNSUPPORTED ? 0 : rc;
    struct bld order = bld_of(ORDER_MAX_BYTES);
    edit_order(answer_str(&old, "value"), broker, queues, edit, &order);
    if (!str_eq(buf_str(order.b), answer_str(&old, "value")))
        rc = put_at(site, address, topic, &order, err);
    answer_release(&old);
    bld_drop(&order);
    return rc;
}

static int follow_all(struct site site, const char *topic, const char *broker, int64_t queues, enum edit edit,
                      struct err *err)
{
    int rc = 0;
    for (uint32_t i = 0; i < site.namesrv->count; i++) {
        struct err why;
        int failed = follow_at(site, site.namesrv->at[i], topic, broker, queues, edit, &why);
        if (failed != 0)
            rc = err_set(err, failed, "%s", why.text);
    }
    return rc;
}

int queue_order_follow(struct site site, const char *topic, const char *broker, int64_t queues,
                       struct err *err)
{
    return follow_all(site, topic, broker, queues, EDIT_RESIZE, err);
}

bool queue_order_lists(struct str order, const char *broker)
{
    while (order.len > 0) {
        struct str count = str_cut(&order, ';');
        if (str_is(str_cut(&count, ':'), broker) && !str_is(count, "0"))
            return true;
    }
    return false;
}

int queue_orders_load(struct site site, const char *address, struct json_doc **out, struct err *err)
{
    struct remoting_out q = request_with(GET_KVLIST_BY_NAMESPACE, "namespace", STR(ORDER_NAMESPACE));
    return site_address_json(site, address, &q, out, err);
}

bool queue_order_may_list(struct site site, struct str topic, const char *broker)
{
    struct json_doc *route;
    struct err ignored;
    struct remoting_out q = request_with(GET_ROUTEINFO_BY_TOPIC, "topic", topic);
    remoting_put_bool(&q, "acceptStandardJsonOnly", true);
    if (site_namesrv_json(site, &q, &route, &ignored) != 0)
        return true;
    bool is_listed = queue_order_lists(json_get_str(json_root(route), "orderTopicConf"), broker);
    json_free(route);
    return is_listed;
}

int queue_order_reserve(struct site site, const char *topic, const char *broker, struct err *err)
{
    return follow_all(site, topic, broker, 0, EDIT_ADD, err);
}

int queue_order_reopen(struct site site, const char *topic, const char *broker, int64_t queues,
                       struct err *err)
{
    return follow_all(site, topic, broker, queues, EDIT_REOPEN, err);
}

int queue_order_extend(struct site site, const char *topic, const struct route_broker *group, int64_t queues,
                       struct err *err)
{
    char name[ROUTE_NAME_MAX];
    int rc = site_broker_name(site, group, name, err);
    return rc != 0 ? rc : follow_all(site, topic, name, queues, EDIT_ADD, err);
}

static int join(struct site site, const char *topic, const struct route_broker *b, int64_t queues,
                struct bld *out, struct err *err)
{
    char name[ROUTE_NAME_MAX];
    int rc = site_broker_name(site, b, name, err);
    if (rc != 0)
        return rc;
    struct remoting_out q;
    struct answer old = {0};
    rc = site_ask_namesrv(site, about_order(&q, GET_KV_CONFIG, topic), &old, err);
    edit_order(answer_str(&old, "value"), name, queues, EDIT_ADD, out);
    answer_release(&old);
    return rc == ERR_NOT_FOUND || rc == ERR_UNSUPPORTED ? 0 : rc;
}

static bool has_one_group(struct site site)
{
    struct route *all;
    struct err err;
    if (site_brokers(site, &all, &err) != 0)
        return false;
    bool has_one = all->broker_count == 1;
    free(all);
    return has_one;
}

int queue_order_set(struct site site, const char *topic, const struct route *groups, int64_t queues,
                    struct bld *out, struct err *err)
{
    ENSURE(groups->broker_count > 0 && queues > 0);
    bool joins = !groups->brokers[0].name[0];
    int rc = joins ? join(site, topic, groups->brokers, queues, out, err) : 0;
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < groups->broker_count && !joins; i++)
        append(out, groups->brokers[i].name, queues);
    for (uint32_t i = 0; i < site.namesrv->count; i++) {
        int failed = put_at(site, site.namesrv->at[i], topic, out, err);
        /* A broker in a nameserver's place keeps no keys, but the queues of one group have only one order. */
        bool is_needless = failed == ERR_UNSUPPORTED && has_one_group(site);
        rc = failed != 0 && !is_needless ? failed : rc;
    }
    return rc;
}
