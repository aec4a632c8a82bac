/* static_layout.c - puts together what broker groups say about a static topic; see static_layout.h. */
#include "admin/static_layout.h"

#include <sys/param.h>

#include "common/base/mem.h"

bool static_config_is_static(const struct json *config)
{
    return json_get_i64(json_get(config, "mappingDetail"), "totalQueues", 0) > 0;
}

int static_config_load(struct site site, const struct route_broker *b, const char *topic,
                       struct json_doc **out, struct err *err)
{
    struct remoting_out q = request_with(GET_TOPIC_CONFIG, "topic", str_of(topic));
    remoting_put_bool(&q, FIELD_LOGICAL, true);
    int rc = site_group_json(site, b, &q, out, err);
    /* RocketMQ 4 does not know the request, and early versions of 5 call a missing topic a system error. */
    bool is_missing = rc == ERR_NO_ROUTE || (rc == ERR_IO && strstr(err->text, "No topic in this broker"));
    return is_missing || rc == ERR_UNSUPPORTED ? 0 : rc;
}

/* A chain grows by a piece, which is opened later. */
static uint64_t age_of(const struct static_queue *q)
{
    const struct static_piece *last = static_queue_last(q);
    return last ? 2ull * last->generation + (last->first_offset == STATIC_UNKNOWN ? 1 : 2) : 0;
}

static void take_newer(struct static_mapping *into, struct static_mapping *from)
{
    if (into->queue_count == 0)
        *into = static_mapping_like(from, "");
    into->epoch = MAX(into->epoch, from->epoch);
    static_mapping_widen(into, from->queue_count);
    for (uint32_t id = 0; id < from->queue_count; id++) {
        struct static_queue older = into->queues[id];
        if (age_of(&from->queues[id]) > age_of(&older)) {
            into->queues[id] = from->queues[id];
            from->queues[id] = older;
        }
    }
}

int static_layout_load(struct site site, const struct route *groups, const char *topic,
                       struct static_layout *out, struct err *err)
{
    *out =
        (struct static_layout){.configs = (struct json_doc **)mem_new(groups->broker_count, sizeof(void *)),
                               .group_count = groups->broker_count};
    int rc = 0;
    for (uint32_t i = 0; i < groups->broker_count; i++) {
        struct err why;
        int failed = static_config_load(site, &groups->brokers[i], topic, &out->configs[i], &why);
        const struct json *config = static_layout_config(out, i);
        struct static_mapping theirs = {0};
        if (static_config_is_static(config))
            failed = static_mapping_read(&theirs, json_get(config, "mappingDetail"), &why);
        if (failed != 0)
            rc = err_set(err, failed, "%s", why.text);
        else if (theirs.queue_count > 0)
            take_newer(&out->mapping, &theirs);
        static_mapping_release(&theirs);
    }
    return rc;
}

int static_layout_of_topic(struct site site, const char *topic, struct static_layout *out, struct err *err)
{
    struct route *route;
    *out = (struct static_layout){0};
    int rc = site_route(site, topic, &route, err);
    if (rc != 0)
        return rc == ERR_NO_ROUTE ? 0 : rc;
    rc = static_layout_load(site, route, topic, out, err);
    free(route);
    return rc;
}

int static_queue_for_send(struct site site, const struct route_broker *b, const char *topic,
                          int64_t *queue_id, struct err *err)
{
    struct json_doc *doc;
    struct static_layout l = {0};
    int rc = static_config_load(site, b, topic, &doc, err);
    if (doc && static_config_is_static(json_root(doc))) {
        rc = static_mapping_read(&l.mapping, json_get(json_root(doc), "mappingDetail"), err);
        int64_t id = static_layout_logical(&l, b->name, *queue_id);
        if (rc == 0 && id < 0)
            rc = err_set(err, ERR_NOT_FOUND, "queue %d on %s is no part of static topic %s", (int)*queue_id,
                         b->name, topic);
        *queue_id = id;
    }
    static_layout_release(&l);
    json_free(doc);
    return rc;
}

void static_layout_release(struct static_layout *l)
{
    for (uint32_t i = 0; i < l->group_count; i++)
        json_free(l->configs[i]);
    free((void *)l->configs);
    static_mapping_release(&l->mapping);
    *l = (struct static_layout){0};
}

const struct json *static_layout_config(const struct static_layout *l, uint32_t group)
{
    return json_root(l->configs[group]);
}

const struct static_piece *static_layout_last(const struct static_layout *l, int64_t queue_id)
{
    return queue_id >= 0 && queue_id < l->mapping.queue_count
               ? static_queue_last(&l->mapping.queues[queue_id])
               : NULL;
}

int64_t static_layout_logical(const struct static_layout *l, const char *broker, int64_t physical_id)
{
    for (uint32_t id = 0; id < l->mapping.queue_count; id++) {
        const struct static_queue *q = &l->mapping.queues[id];
        for (const struct static_piece *p = q->pieces; q->count > 0 && p < q->pieces + q->count; p++)
            if (p->queue_id == physical_id && p->first_offset != STATIC_UNKNOWN &&
                strcmp(p->broker, broker) == 0)
                return id;
    }
    return -1;
}
