/* drain.c - see drain.h. Requests and answers: docs/internals/formats/backlog.md. */
#include "admin/drain.h"

#include "common/base/mem.h"

#define VIEWS_MAX 16384u /* further ones are left out */

/* ---- answers ---- */

static void read_queues(const struct json *list, struct drain_view *v)
{
    v->queues = mem_new(json_count(list) + 1, sizeof *v->queues);
    for (const struct json *q = list ? list->first : NULL; q; q = q->next)
        v->queues[v->queue_count++] = (struct drain_queue){
            json_get_i64(q, "switched", 0), json_get_i64(q, "next", 0), json_get_i64(q, "end", 0)};
}

static void add_view(struct drain_views *views, const struct route_broker *b, const struct json *node)
{
    views->at = mem_grow(views->at, views->count, &views->cap, sizeof *views->at);
    struct drain_view *v = &views->at[views->count++];
    *v = (struct drain_view){.rate = json_get_i64(node, "rate", 0),
                             .started_ms = json_get_i64(node, "startedMs", 0),
                             .copied = json_get_i64(node, "copied", 0),
                             .left = json_get_i64(node, "left", 0),
                             .keyless = json_get_i64(node, "keyless", 0),
                             .expired = json_get_i64(node, "expired", 0),
                             .unread = json_get_i64(node, "unread", 0),
                             .clients = json_get_i64(node, "clients", 0)};
    memcpy(v->broker, b->name, sizeof v->broker);
    (void)str_copy(json_get_str(node, "source"), v->source, sizeof v->source);
    (void)str_copy(json_get_str(node, "target"), v->target, sizeof v->target);
    (void)str_copy(json_get_str(node, "group"), v->group, sizeof v->group);
    (void)str_copy(json_get_str(node, "readers"), v->readers, sizeof v->readers);
    (void)str_copy(json_get_str(node, "phase"), v->phase, sizeof v->phase);
    (void)str_copy(json_get_str(node, "trouble"), v->trouble, sizeof v->trouble);
    read_queues(json_get(node, "queues"), v);
}

void drain_views_release(struct drain_views *views)
{
    for (uint32_t i = 0; i < views->count; i++)
        free(views->at[i].queues);
    free(views->at);
    *views = (struct drain_views){0};
}

/* ---- requests ---- */

/* Which drains of an answer are wanted: those that have either name; with neither, all. */
struct choice {
    const char *source, *target;
};

static bool is_chosen(const struct json *node, struct choice c)
{
    return (!c.source && !c.target) || (c.source && str_is(json_get_str(node, "source"), c.source)) ||
           (c.target && str_is(json_get_str(node, "target"), c.target));
}

static int ask_views(struct site site, const struct route_broker *b, struct remoting_out *q, struct choice c,
                     struct drain_views *out, struct err *err)
{
    struct json_doc *doc;
    int rc = site_group_json(site, b, q, &doc, err);
    for (const struct json *n = doc ? json_root(doc)->first : NULL; n && out->count < VIEWS_MAX; n = n->next)
        if (is_chosen(n, c))
            add_view(out, b, n);
    json_free(doc);
    return rc;
}

/* A broker group that fails does not hide the drains of the others. One that knows no drains has none. */
static int list(struct site site, const struct route *brokers, struct choice c, struct drain_views *out,
                struct err *err)
{
    int failed = 0;
    for (uint32_t i = 0; i < brokers->broker_count; i++) {
        struct err why;
        struct remoting_out q = request_of(DRAIN_LIST);
        int rc = ask_views(site, &brokers->brokers[i], &q, c, out, &why);
        if (rc != 0 && rc != ERR_UNSUPPORTED)
            failed = err_set(err, rc, "%s", why.text);
    }
    return failed;
}

int drain_list(struct site site, const struct route *brokers, const char *topic, struct drain_views *out,
               struct err *err)
{
    return list(site, brokers, (struct choice){topic, topic}, out, err);
}

void drain_request(struct remoting_out *q, const struct drain_order *o, bool dry_run)
{
    const char *const texts[][2] = {{"action", o->action}, {"target", o->target},   {"source", o->source},
                                    {"group", o->group},   {"readers", o->readers}, {"key", o->key}};
    *q = request_of(DRAIN_CHANGE);
    for (size_t i = 0; i < sizeof texts / sizeof texts[0]; i++)
        if (texts[i][1])
            remoting_put_str(q, texts[i][0], str_of(texts[i][1]));
    if (strcmp(o->action, "start") == 0 || strcmp(o->action, "resume") == 0)
        remoting_put_i64(q, "rate", o->rate);
    remoting_put_i64(q, "queues", o->queues);
    remoting_put_bool(q, "paused", o->paused);
    remoting_put_bool(q, "dryRun", dry_run);
}

/* A broker group without the drain is left out: an earlier "cancel" may have reached only that one. */
static int preview(struct site site, const struct route *brokers, const struct drain_order *order,
                   struct drain_views *out, struct err *err)
{
    struct remoting_out q;
    drain_request(&q, order, true);
    for (uint32_t i = 0; i < brokers->broker_count; i++) {
        int rc = ask_views(site, &brokers->brokers[i], &q, (struct choice){0}, out, err);
        if (rc != 0 && rc != ERR_NOT_FOUND)
            return rc;
    }
    return out->count > 0 ? 0 : err_set(err, ERR_INVALID, "nothing is relayed into topic %s", order->target);
}

static int tell(struct site site, const struct route_broker *b, const struct drain_order *order,
                struct err *err)
{
    struct remoting_out q;
    drain_request(&q, order, false);
    return site_ask_group(site, b, &q, STR(""), NULL, err);
}

int drain_change(struct site site, const struct route *brokers, const struct drain_order *order,
                 struct drain_views *out, struct err *err)
{
    int rc = preview(site, brokers, order, out, err);
    if (order->dry_run)
        return rc;
    for (uint32_t i = 0; i < out->count && rc == 0; i++)
        rc = tell(site, route_find(brokers, out->at[i].broker), order, err);
    if (rc == 0 && strcmp(order->action, "cancel") == 0)
        return 0; /* nothing is left to read back */
    drain_views_release(out);
    return rc != 0 ? rc : list(site, brokers, (struct choice){.target = order->target}, out, err);
}
