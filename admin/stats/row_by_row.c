/* row_by_row.c - see row_by_row.h. */
#include "admin/stats/row_by_row.h"

#include <stdio.h>
#include <stdlib.h>

#include "admin/consumers.h"
#include "admin/listing.h"
#include "common/base/clock.h"
#include "common/model/model.h"
#include "common/protocol/attribute_names.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/topic_config.h"

#define NAME_SIZE 256u /* of a topic or group, with its NUL */

static int add(const struct row_by_row *r, const struct change *c, struct err *err)
{
    int rc = r->add(r->arg, c);
    return rc == 0 ? 0 : err_set(err, rc, "too many topics and groups");
}

/* `topic` and `group` may be NULL. */
static int ask_about(const struct row_by_row *r, int32_t code, const char *topic, const char *group,
                     struct json_doc **doc, struct err *err)
{
    struct remoting_out q = request_of(code);
    if (topic)
        remoting_put_str(&q, "topic", str_of(topic));
    if (group)
        remoting_put_str(&q, "group", str_of(group));
    return site_group_json(r->site, r->broker, &q, doc, err);
}

static uint64_t number_in(const struct json *object, const char *key)
{
    int64_t number = json_get_i64(object, key, 0);
    return number > 0 ? (uint64_t)number : 0;
}

/* RocketMQ answers with an error where nothing has flowed, and fills in the longer spans only after a while. */
static void ask_flow(const struct row_by_row *r, const char *name, const char *key, uint64_t *rate,
                     uint64_t *in_a_day)
{
    static const char *const spans[] = {"statsDay", "statsHour", "statsMinute"};
    struct remoting_out q = request_with(VIEW_BROKER_STATS_DATA, "statsName", str_of(name));
    remoting_put_str(&q, "statsKey", str_of(key));
    struct json_doc *doc;
    struct err err;
    if (site_group_json(r->site, r->broker, &q, &doc, &err) != 0)
        return;
    double tps = json_double(json_get(json_get(json_root(doc), "statsMinute"), "tps"), 0);
    *rate = tps > 0 && tps < UINT32_MAX ? (uint64_t)(1000 * tps) : 0;
    for (size_t i = 0; i < sizeof spans / sizeof spans[0] && *in_a_day == 0; i++)
        *in_a_day = number_in(json_get(json_root(doc), spans[i]), "sum");
    json_free(doc);
}

/* ---- one group ---- */

/* *c becomes its GROUP record. */
static int ask_online(const struct row_by_row *r, const char *group, const char *topic, struct change *c,
                      bool *subscribes, struct err *err)
{
    *c = (struct change){CHANGE_GROUP, str_of(group), .group.oldest_version = UINT32_MAX};
    *subscribes = false;
    struct json_doc *doc;
    int rc = consumers_members(r->site, r->broker, group, &doc, err);
    if (rc != 0)
        return rc == ERR_NOT_FOUND ? 0 : rc;
    *subscribes = json_get(json_get(json_root(doc), "subscriptionTable"), topic) != NULL;
    c->group.pushed = !str_is(json_get_str(json_root(doc), "consumeType"), "CONSUME_ACTIVELY");
    c->group.broadcasting = str_is(json_get_str(json_root(doc), "messageModel"), "BROADCASTING");
    for (const struct json *m = site_first(doc, "connectionSet"); m; m = m->next, c->group.members++)
        if (number_in(m, "version") < c->group.oldest_version)
            c->group.oldest_version = number_in(m, "version");
    json_free(doc);
    return 0;
}

/* Where a group has no offset, or one that has expired, RocketMQ counts from 1970. -1: not known. */
static int64_t lag_time_of(const struct json *span)
{
    uint64_t now_ms = clock_wall_ms(), lag_ms = number_in(span, "delayTime"),
             first_ms = number_in(span, "minTimeStamp");
    if (lag_ms < now_ms / 2)
        return (int64_t)lag_ms;
    return first_ms > 0 && first_ms <= now_ms ? (int64_t)(now_ms - first_ms) : -1;
}

/* Fills in lag_ms. The rows are sorted, and RocketMQ has one for each queue. */
static void ask_lag_times(const struct row_by_row *r, const char *topic, const char *group, struct lags *l)
{
    struct json_doc *doc;
    struct err err;
    if (ask_about(r, QUERY_CONSUME_TIME_SPAN, topic, group, &doc, &err) != 0)
        return;
    for (const struct json *span = site_first(doc, "consumeTimeSpanSet"); span; span = span->next) {
        uint64_t id = number_in(json_get(span, "messageQueue"), "queueId");
        if (id < l->count)
            l->rows[id].lag_ms = lag_time_of(span);
    }
    json_free(doc);
}

static struct place place_of(const struct lag_row *row, bool subscribes)
{
    struct place p = {.queue_id = (uint64_t)row->queue.id,
                      .end = (uint64_t)row->end,
                      .known = row->offset >= 0,
                      .offset = (uint64_t)row->offset};
    p.consumed_ms = row->consumed_ms > 0 ? (uint64_t)row->consumed_ms : 0;
    if (row->lag > 0) {
        p.in_flight = row->in_flight > 0 && row->in_flight <= row->lag ? (uint64_t)row->in_flight : 0;
        p.oldest_ms = row->lag_ms >= 0 ? clock_wall_ms() - (uint64_t)row->lag_ms : p.consumed_ms;
        p.still_ms = subscribes ? p.oldest_ms : 0; /* at the earliest: see CHANGE_BEGIN */
    }
    return p;
}

static int ask_reader(const struct row_by_row *r, const char *topic, const char *group, struct err *err)
{
    char key[2 * NAME_SIZE];
    snprintf(key, sizeof key, "%s@%s", topic, group);
    struct change online, reader = {.kind = CHANGE_READER, .name = str_of(group)};
    ask_flow(r, "GROUP_GET_NUMS", key, &reader.reader.rate, &reader.reader.in_a_day);
    struct lags l = {0};
    bool subscribes;
    int rc = ask_online(r, group, topic, &online, &subscribes, err);
    if (rc != 0 || (rc = consumers_lags(r->site, r->broker, group, topic, &l, err)) != 0)
        return rc;
    lags_sort(&l, false);
    if (l.lag != 0) /* one offset beyond its end can make the sum negative */
        ask_lag_times(r, topic, group, &l);
    if (subscribes && r->with_clients)
        consumers_owners(r->site, r->broker, group, &l);
    rc = add(r, &reader, err);
    for (uint32_t i = 0; i < l.count && rc == 0; i++)
        rc = add(r,
                 &(struct change){CHANGE_PLACE, str_of(l.rows[i].client),
                                  .place = place_of(&l.rows[i], subscribes)},
                 err);
    free(l.rows);
    return rc != 0 ? rc : add(r, &online, err);
}

/* ---- one topic ---- */

static int add_queues(const struct row_by_row *r, const struct json_doc *stats, struct err *err)
{
    int rc = 0;
    lmq_queue q;
    for (const struct json *row = site_first(stats, "offsetTable"); row && rc == 0; row = row->next) {
        if (!lags_queue_of(row, &q))
            continue;
        struct change c = {CHANGE_QUEUE, .queue = {.id = (uint64_t)q.id,
                                                   .min = number_in(row, "minOffset"),
                                                   .max = number_in(row, "maxOffset"),
                                                   .newest_ms = number_in(row, "lastUpdateTimestamp")}};
        rc = add(r, &c, err);
    }
    return rc;
}

int row_by_row_topic(const struct row_by_row *r, const char *topic, uint32_t queues, enum topic_type type,
                     struct err *err)
{
    struct json_doc *stats, *groups = NULL;
    int rc = ask_about(r, GET_TOPIC_STATS_INFO, topic, NULL, &stats, err);
    if (rc != 0)
        return rc == ERR_NO_ROUTE ? 0 : rc; /* deleted since it was listed */
    struct change c = {CHANGE_TOPIC, str_of(topic), .topic = {.queues = queues, .type = type}};
    ask_flow(r, "TOPIC_PUT_NUMS", topic, &c.topic.rate, &c.topic.in_a_day);
    rc = add(r, &c, err);
    rc = rc != 0 ? rc : add_queues(r, stats, err);
    rc = rc != 0 ? rc : ask_about(r, QUERY_TOPIC_CONSUME_BY_WHO, topic, NULL, &groups, err);
    char group[NAME_SIZE];
    for (const struct json *g = site_first(groups, "groupList"); g && rc == 0; g = g->next)
        if (str_copy(json_str(g), group, sizeof group))
            rc = ask_reader(r, topic, group, err);
    json_free(stats);
    json_free(groups);
    return rc;
}

/* ---- lists ---- */

static enum topic_type type_of(const struct route_broker *b, const struct json *config)
{
    struct own_topics own = {.cluster = str_of(b->cluster), .broker = str_of(b->name)};
    bool is_rocketmqs = str_starts(config->key, "RMQ_SYS_") || str_is(config->key, "BenchmarkTest");
    bool system = is_rocketmqs || internal_is_closed(internal_topic(config->key, &own), INTERNAL_DELETE);
    return topic_type_of(config->key, system, json_get_bool(config, "order", false),
                         json_get_str(json_get(config, "attributes"), ATTR_MESSAGE_TYPE));
}

static int list_topics(const struct row_by_row *r, bool names_only, struct err *err)
{
    struct json_doc *doc;
    int rc = listing_of_group(r->site, r->broker, GET_ALL_TOPIC_CONFIG, &doc, err);
    char topic[NAME_SIZE];
    for (const struct json *t = site_first(doc, "topicConfigTable"); t && rc == 0; t = t->next) {
        uint32_t queues = (uint32_t)number_in(t, FIELD_READ_QUEUES);
        enum topic_type type = type_of(r->broker, t);
        struct change name = {CHANGE_TOPIC, t->key,
                              .topic = {.queues = queues, .type = type, .name_only = 1}};
        name.topic.traits = topic_traits_of(json_get(t, "attributes"));
        if (str_copy(t->key, topic, sizeof topic))
            rc = names_only ? add(r, &name, err) : row_by_row_topic(r, topic, queues, type, err);
    }
    json_free(doc);
    return rc;
}

static int list_groups(const struct row_by_row *r, struct err *err)
{
    struct json_doc *doc;
    int rc = listing_of_group(r->site, r->broker, GET_ALL_SUBSCRIPTIONGROUP_CONFIG, &doc, err);
    for (const struct json *g = site_first(doc, "subscriptionGroupTable"); g && rc == 0; g = g->next)
        if (g->key.len < NAME_SIZE)
            rc = add(
                r,
                &(struct change){CHANGE_SETUP, g->key, .setup = {.paused = !model_get_bool(g, ROW_CONSUME)}},
                err);
    json_free(doc);
    return rc;
}

static int begin(const struct row_by_row *r, bool anew, struct err *err)
{
    return add(
        r,
        &(struct change){CHANGE_BEGIN, .begin = {.now_ms = clock_wall_ms(), .anew = anew, .row_by_row = 1}},
        err);
}

int row_by_row_begin(const struct row_by_row *r, struct err *err)
{
    return begin(r, false, err);
}

int row_by_row_begin_anew(const struct row_by_row *r, bool names_only, struct err *err)
{
    int rc = begin(r, true, err);
    rc = rc != 0 ? rc : list_topics(r, names_only, err);
    return rc != 0 ? rc : list_groups(r, err);
}

int row_by_row_end(const struct row_by_row *r, struct err *err)
{
    return add(r, &(struct change){.kind = CHANGE_END}, err);
}
