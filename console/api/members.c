/* members.c - see members.h. The brokers know who is connected; the mirror knows who pulls which queue. */
#include "console/api/members.h"

#include "admin/consumers.h"
#include "common/base/mem.h"
#include "console/api/fanout.h"

#define THREADS_TEXT_MAX 2048u

struct member {
    struct str id;
    const struct json *connection;
    uint32_t queues;
    double pulled_ms;
};

void members_prepare(struct api_request *rq)
{
    if (known_group(rq))
        fanout_prepare(rq);
}

void members_ask(struct api_request *rq)
{
    struct remoting_out q = request_with(GET_CONSUMER_CONNECTION_LIST, "consumerGroup", str_of(rq->part[0]));
    fanout_ask(rq->carried, rq, &q);
}

/* ---- the list ---- */

static int by_id(const void *a, const void *b)
{
    struct str x = ((const struct member *)a)->id, y = ((const struct member *)b)->id;
    int order = memcmp(x.p, y.p, x.len < y.len ? x.len : y.len);
    return order != 0 ? order : (x.len > y.len) - (x.len < y.len);
}

/* Sorted, and each once, though it is connected to every broker group. */
static struct member *gather(const struct fanout *e, uint32_t *count)
{
    struct member *all = NULL;
    uint32_t found = 0, cap = 0;
    for (uint32_t i = 0; i < e->count; i++) {
        for (const struct json *c = site_first(e->targets[i].answer, "connectionSet"); c; c = c->next) {
            all = mem_grow(all, found, &cap, sizeof *all);
            all[found] = (struct member){json_get_str(c, "clientId"), c, 0, UNKNOWN};
            found += all[found].id.len > 0;
        }
    }
    if (all)
        qsort(all, found, sizeof *all, by_id);
    *count = 0;
    for (uint32_t i = 0; i < found; i++)
        if (i == 0 || by_id(&all[i], &all[*count - 1]) != 0)
            all[(*count)++] = all[i];
    return all;
}

static void count_queues(struct member *all, uint32_t count, const struct reading *r)
{
    for (const struct reader *reader = r->readers; reader; reader = reader->next) {
        for (uint32_t i = 0; i < reader->share->queue_count; i++) {
            struct bookmark bookmark = census_bookmark(reader->share, reader, i);
            struct member key = {.id = str_of(bookmark.client)};
            struct member *m = bookmark.client ? bsearch(&key, all, count, sizeof *all, by_id) : NULL;
            if (!m)
                continue;
            m->queues += r->topic->type != TYPE_RETRY;
            m->pulled_ms = figure_max(m->pulled_ms, figure_time(bookmark.place.pulled_ms));
        }
    }
}

/* Its own, if the broker tells them; else those of its group. */
static void put_subscriptions(struct jw *w, const struct json *connection)
{
    const struct json *own = json_get(connection, "subscriptions");
    const struct json *table = own ? own : json_get(connection->parent->parent, "subscriptionTable");
    jw_put_array(w, "subscriptions");
    for (const struct json *s = table ? table->first : NULL; s && !w->out->full; s = s->next) {
        if (str_starts(s->key, RETRY_PREFIX))
            continue;
        jw_object(w);
        jw_put_str(w, "topic", s->key);
        jw_put_str(w, "expression", own ? json_str(s) : json_get_str(s, "subString"));
        jw_end_object(w);
    }
    jw_end_array(w);
}

void members_list(struct api_request *rq)
{
    const struct census_group *g = rq->status == 0 ? known_group(rq) : NULL;
    if (!g)
        return;
    uint32_t count;
    struct member *all = gather(rq->carried, &count);
    for (const struct reading *r = LIST_FIRST(&g->readings); r && all; r = LIST_NEXT(r, of_group))
        count_queues(all, count, r);
    struct jw *w = reply_rows(rq);
    for (uint32_t i = 0; i < count; i++) {
        jw_object(w);
        fanout_put_client(w, all[i].connection, json_get_str(all[i].connection, "clientAddr"));
        put_subscriptions(w, all[i].connection);
        put_whole(w, "queues", figure_if(!g->broadcasting, all[i].queues));
        put_whole(w, "lastPullAt", all[i].pulled_ms);
        jw_end_object(w);
    }
    fanout_end_rows(w, rq->carried);
    free(all);
}

/* ---- one client ---- */

static const struct route_broker *broker_with(const struct fanout *e, const char *client)
{
    for (uint32_t i = 0; i < e->count; i++)
        for (const struct json *c = site_first(e->targets[i].answer, "connectionSet"); c; c = c->next)
            if (str_is(json_get_str(c, "clientId"), client))
                return &e->targets[i].broker;
    return NULL;
}

static void reply_stack(struct api_request *rq, const struct json_doc *info)
{
    struct str stack = json_get_str(json_root(info), "jstack");
    char threads[THREADS_TEXT_MAX];
    lags_busy_threads(stack, rq->part[0], request_text(rq, "messageId", ""), threads, sizeof threads);
    struct jw *w = reply_json(rq);
    jw_object(w);
    jw_put_cstr(w, "client", rq->part[1]);
    jw_put_cstr(w, "threads", threads);
    jw_put_str(w, "stack", stack);
    jw_put_object(w, "properties");
    for (const struct json *p = site_first(info, "properties"); p; p = p->next) {
        jw_key_str(w, p->key);
        jw_str(w, json_str(p));
    }
    jw_end_object(w);
    jw_end_object(w);
}

void members_stack(struct api_request *rq)
{
    members_ask(rq);
    const struct route_broker *b = broker_with(rq->carried, rq->part[1]);
    struct json_doc *info = NULL;
    struct err err;
    if (!b)
        reply_problem(rq, 404, "notFound", "client %s of group %s is not connected", rq->part[1],
                      rq->part[0]);
    else if (consumers_running(request_site(rq), b, rq->part[0], str_of(rq->part[1]), true, &info, &err) != 0)
        reply_broker_error(rq, &err, b->name, 0);
    else
        reply_stack(rq, info);
    json_free(info);
}
