/* clusters.c - chooses the source of each cluster's catalogue, and compares its members with the routes. */
#include "nameserver/clusters.h"

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/json/json.h"
#include "common/protocol/codes.h"
#include "nameserver/nameserver.h"

#define SOURCE_SILENT_MS   3000u       /* After this time, another leader may become the source. */
#define DEFER_MS           2000u       /* Clients wait 3 s for a route. */
#define DEFERRED_BYTES_MAX (16u << 20) /* Further requests are refused as busy. */
#define BATCH_NODES_MAX    1000000u

struct known_cluster {
    char name[ROUTES_NAME_MAX + 1];
    uint64_t source_conn_id, source_heard_ms;
    int64_t batch;     /* The number of the source's last one. */
    bool has_copy;     /* The first copy of its catalogue is complete. */
    bool is_awaited;   /* Requests wait for that copy, and for the members that have yet to register. */
    uint64_t heard_ms; /* Any of its leaders has last spoken at this time. */
    uint64_t lost_ms;  /* heard_ms before the last silence of all leaders, or 0. */
    struct catalogue_cache cache;
    struct known_cluster *next;
};

struct deferred {
    struct request req;
    request_fn handler;
    STAILQ_ENTRY(deferred) link;
    char frame[];
};

struct clusters {
    struct nameserver *ns;
    struct known_cluster *first;
    uint32_t count, awaited_count;
    STAILQ_HEAD(deferred_list, deferred) deferred;
    size_t deferred_bytes;
    struct timer resume;
};

/* ---- requests that wait ---- */

/* An operator may have dismissed it before the first batch came. A closed group has stored that mark itself. */
static bool is_missing(const struct nameserver *ns, const struct cached_member *m)
{
    if (!m->is_listed || m->is_dismissed || m->phase == RETIREMENT_RETIRED ||
        routes_has_topics_of(ns->routes, str_of(m->name)))
        return false;
    return m->phase == RETIREMENT_CLOSED ||
           !kv_get(kv_store_table(ns->kv), STR(RETIRED_NAMESPACE), str_of(m->name)).p;
}

/* Returns true if an answer about the topic may still lack a group that runs. An empty topic stands for any. */
static bool is_incomplete(const struct clusters *all, const struct known_cluster *c, struct str topic)
{
    for (uint32_t i = 0; c->has_copy && i < c->cache.member_count; i++) {
        const struct cached_member *m = &c->cache.members[i];
        bool was_down_before = m->seen_ms + SOURCE_SILENT_MS < c->lost_ms;
        if (is_missing(all->ns, m) && !was_down_before && catalogue_cache_may_hold(&c->cache, m, topic))
            return true;
    }
    return !c->has_copy;
}

static bool must_wait(const struct clusters *all, struct str topic)
{
    for (const struct known_cluster *c = all->first; c && all->awaited_count > 0; c = c->next)
        if (c->is_awaited && is_incomplete(all, c, topic))
            return true;
    return false;
}

bool clusters_defer(struct clusters *all, const struct request *req, request_fn handler)
{
    if (!must_wait(all, remoting_str(req->cmd, "topic")))
        return false;
    size_t bytes = sizeof(struct deferred) + req->frame.len;
    if (all->deferred_bytes + bytes > DEFERRED_BYTES_MAX) {
        reply_code(&req->reply, RC_SYSTEM_BUSY, "name server not ready: it is learning a cluster's members");
        return true;
    }
    struct deferred *d = mem_new(1, bytes);
    d->req = *req;
    d->req.frame.p = memcpy(d->frame, req->frame.p, req->frame.len);
    d->handler = handler;
    STAILQ_INSERT_TAIL(&all->deferred, d, link);
    all->deferred_bytes += bytes;
    return true;
}

/* A request that must wait on is deferred again. */
static void retry_deferred(struct clusters *all)
{
    struct deferred_list batch = STAILQ_HEAD_INITIALIZER(batch);
    STAILQ_CONCAT(&batch, &all->deferred);
    all->deferred_bytes = 0;
    for (struct deferred *d; (d = STAILQ_FIRST(&batch));) {
        STAILQ_REMOVE_HEAD(&batch, link);
        struct remoting_cmd cmd = {0};
        struct err err;
        ENSURE(remoting_decode((const uint8_t *)d->frame, d->req.frame.len, &cmd, &err) == 0);
        d->req.cmd = &cmd;
        d->req.conn = conn_by_id(all->ns->loop, d->req.reply.conn_id);
        if (d->req.conn)
            d->handler(&d->req);
        remoting_release(&cmd);
        free(d);
    }
}

static void resume(void *arg)
{
    struct clusters *all = arg;
    timer_stop(&all->resume);
    for (struct known_cluster *c = all->first; c; c = c->next)
        c->is_awaited = false;
    all->awaited_count = 0;
    retry_deferred(all);
}

static void begin_wait(struct clusters *all, struct known_cluster *c)
{
    if (!c->is_awaited && all->awaited_count++ == 0)
        timer_start(&all->resume, DEFER_MS);
    c->is_awaited = true;
}

static void end_wait_if_complete(struct clusters *all, struct known_cluster *c)
{
    if (!c->is_awaited || is_incomplete(all, c, STR("")))
        return;
    c->is_awaited = false;
    if (--all->awaited_count == 0)
        resume(all);
}

/* ---- learning ---- */

static struct known_cluster *cluster_of(const struct clusters *all, const struct request *req)
{
    struct known_cluster *c = all->first;
    while (c && !str_is(remoting_str(req->cmd, "clusterName"), c->name))
        c = c->next;
    return c;
}

static struct known_cluster *add_cluster(struct clusters *all, struct str name)
{
    if (all->count == ROUTES_BROKERS_MAX || !routes_name_ok(name))
        return NULL;
    struct known_cluster *c = mem_new(1, sizeof *c);
    ENSURE(str_copy(name, c->name, sizeof c->name));
    c->next = all->first;
    all->first = c;
    all->count++;
    begin_wait(all, c);
    return c;
}

static bool has_source(const struct clusters *all, const struct known_cluster *c)
{
    return c->source_conn_id != 0 && conn_by_id(all->ns->loop, c->source_conn_id) &&
           nameserver_now_ms(all->ns) < c->source_heard_ms + SOURCE_SILENT_MS;
}

void clusters_note_leader(struct clusters *all, const struct request *req, struct remoting_out *response)
{
    if (!remoting_bool_or(req->cmd, FIELD_HAS_CATALOGUE, false))
        return;
    struct known_cluster *c = cluster_of(all, req);
    c = c ? c : add_cluster(all, remoting_str(req->cmd, "clusterName"));
    if (!c)
        return;
    struct cached_member *member = catalogue_cache_member(&c->cache, remoting_str(req->cmd, "brokerName"));
    if (member) {
        member->is_dismissed = false;
        member->seen_ms = nameserver_now_ms(all->ns);
    }
    /* After a partition or an outage of all groups, the leaders return one by one, as after our own start. */
    if (c->heard_ms != 0 && nameserver_now_ms(all->ns) >= c->heard_ms + SOURCE_SILENT_MS) {
        c->lost_ms = c->heard_ms;
        begin_wait(all, c);
    }
    c->heard_ms = nameserver_now_ms(all->ns);
    end_wait_if_complete(all, c);
    if (c->source_conn_id != conn_id(req->conn)) {
        if (has_source(all, c))
            return;
        c->source_conn_id = conn_id(req->conn);
        c->batch = 0;
    }
    c->source_heard_ms = nameserver_now_ms(all->ns);
    remoting_put_i64(response, FIELD_CATALOGUE_BATCH, c->batch);
}

static int store_batch(struct clusters *all, struct known_cluster *c, struct str body, struct err *err)
{
    struct json_doc *doc;
    int rc = json_parse(body, BATCH_NODES_MAX, &doc, err);
    if (rc != 0)
        return rc;
    rc = catalogue_cache_update(&c->cache, json_root(doc), routes_absent(all->ns->routes),
                                nameserver_now_ms(all->ns), err);
    if (!c->has_copy && rc == 0 && !json_get_bool(json_root(doc), "more", false)) {
        c->has_copy = true;
        retry_deferred(all); /* Their topics may be only on members that have registered. */
    }
    end_wait_if_complete(all, c);
    json_free(doc);
    return rc;
}

void clusters_take_batch(struct clusters *all, const struct request *req)
{
    struct known_cluster *c = cluster_of(all, req);
    if (!c || c->source_conn_id != conn_id(req->conn)) {
        reply_code(&req->reply, RC_SYSTEM_ERROR, "this connection was not asked for the cluster's catalogue");
        return;
    }
    struct err err;
    if (store_batch(all, c, req->cmd->body, &err) != 0) {
        LOG_WARN_EVERY(10000, "a cluster's catalogue is refused", "cluster=%s peer=%s cause=\"%s\"", c->name,
                       conn_peer(req->conn), err.text);
        reply_code(&req->reply, RC_SYSTEM_ERROR, "catalogue: %s", err.text);
        return;
    }
    c->batch = remoting_i64_or(req->cmd, FIELD_CATALOGUE_BATCH, 0);
    struct remoting_out out;
    reply_begin(&req->reply, &out, RC_SUCCESS, STR(""));
    remoting_put_i64(&out, FIELD_CATALOGUE_BATCH, c->batch);
    reply_out(&req->reply, &out, NULL);
}

/* ---- members that are missing ---- */

/* A member may have died before it told the others of its new queues. Producers have them from our routes already. */
static bool holds(const struct nameserver *ns, const struct known_cluster *c, const struct cached_member *m,
                  struct str topic, uint32_t *ordered_queues)
{
    if (catalogue_cache_holds(&c->cache, m, topic, ordered_queues))
        return true;
    uint32_t elsewhere = 0;
    for (uint32_t i = 0; i < c->cache.member_count && elsewhere == 0; i++)
        (void)catalogue_cache_holds(&c->cache, &c->cache.members[i], topic, &elsewhere);
    *ordered_queues = elsewhere > 0 ? absent_write_queues(routes_absent(ns->routes), m->name, topic) : 0;
    return *ordered_queues > 0;
}

struct absent_members clusters_absent(const struct clusters *all, struct str topic)
{
    struct absent_members list = {0};
    uint64_t now_ms = nameserver_now_ms(all->ns);
    for (const struct known_cluster *c = all->first; c; c = c->next)
        for (uint32_t i = 0; i < c->cache.member_count; i++) {
            const struct cached_member *m = &c->cache.members[i];
            struct absent_member absent = {.broker = m->name,
                                           .cluster = c->name,
                                           .zone = m->zone,
                                           .absent_ms = now_ms > m->seen_ms ? now_ms - m->seen_ms : 0};
            if (is_missing(all->ns, m) &&
                (topic.len == 0 || holds(all->ns, c, m, topic, &absent.ordered_queues)))
                absent_members_add(&list, &absent);
        }
    return list;
}

bool clusters_is_retired(const struct clusters *all, struct str broker)
{
    for (const struct known_cluster *c = all->first; c; c = c->next) {
        const struct cached_member *member = catalogue_cache_member(&c->cache, broker);
        if (member && member->phase == RETIREMENT_RETIRED)
            return true;
    }
    return false;
}

bool clusters_dismiss(struct clusters *all, struct str broker)
{
    bool is_known = false;
    for (struct known_cluster *c = all->first; c; c = c->next) {
        struct cached_member *member = catalogue_cache_member(&c->cache, broker);
        if (member && !routes_has_topics_of(all->ns->routes, broker))
            is_known = member->is_dismissed = true;
    }
    return is_known;
}

/* ---- life ---- */

struct clusters *clusters_new(struct nameserver *ns)
{
    struct clusters *all = mem_new(1, sizeof *all);
    all->ns = ns;
    STAILQ_INIT(&all->deferred);
    timer_init(&all->resume, ns->loop, resume, all);
    return all;
}

void clusters_free(struct clusters *all)
{
    for (struct deferred *d; (d = STAILQ_FIRST(&all->deferred));) {
        STAILQ_REMOVE_HEAD(&all->deferred, link);
        free(d);
    }
    for (struct known_cluster *c; (c = all->first);) {
        all->first = c->next;
        catalogue_cache_release(&c->cache);
        free(c);
    }
    timer_release(&all->resume);
    free(all);
}
