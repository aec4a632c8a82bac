/* info.c - operators' requests about lite topics, with the response bodies of RocketMQ's LiteManagerProcessor. */
#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/lite/private.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/responses/answer.h"
#include "common/base/clock.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"

#define PIECE_BUCKETS  1024u /* These two limit the work of one piece of a response. */
#define PIECE_NAMES    128u
#define TOP_MAX        100u /* Limits topK. */
#define TOP_DEFAULT    20
#define LISTED_DEFAULT 1000
#define BODY_MAX       (8u << 20)

/* ---- the broker and a parent topic ---- */

struct survey {
    struct answer answer;           /* first */
    char topic[TOPIC_NAME_MAX + 1]; /* the parent that is surveyed, or whose groups are being listed */
    char last_topic[TOPIC_NAME_MAX + 1];
    uint32_t topic_uid, bucket, count;
};

/* Writes the next groups that are bound to s->topic. Returns false after the last one. */
static bool write_groups(struct survey *s)
{
    struct answer *a = &s->answer;
    for (uint32_t n = 0; n < PIECE_NAMES; n++) {
        const struct group *g = state_group_after(a->f->state, str_of(a->last));
        if (!g)
            return false;
        snprintf(a->last, sizeof a->last, "%s", g->name);
        if (strstr(g->config_json, ATTR_LITE_BIND_TOPIC) && strcmp(lite_group_config(g).topic, s->topic) == 0)
            jw_cstr(&a->w, g->name);
    }
    return true;
}

/* Looks at the next topics. Sets *parent to a parent topic, or NULL; returns false after the last topic. */
static bool next_parent(struct survey *s, const struct topic **parent)
{
    *parent = NULL;
    for (uint32_t n = 0; n < PIECE_NAMES && !*parent; n++) {
        const struct topic *t = state_topic_after(s->answer.f->state, str_of(s->last_topic));
        if (!t)
            return false;
        snprintf(s->last_topic, sizeof s->last_topic, "%s", t->name);
        *parent = lite_is_parent(t) ? t : NULL;
    }
    return true;
}

static bool write_group_meta(struct answer *a)
{
    struct survey *s = (struct survey *)a;
    const struct topic *parent;
    if (s->topic[0]) {
        if (!write_groups(s)) {
            jw_end_array(&a->w);
            s->topic[0] = a->last[0] = '\0';
        }
    } else if (!next_parent(s, &parent)) {
        jw_end_object(&a->w);
        jw_end_object(&a->w);
        return false;
    } else if (parent) {
        snprintf(s->topic, sizeof s->topic, "%s", parent->name);
        jw_put_array(&a->w, parent->name);
    }
    return true;
}

static bool write_topic_meta(struct answer *a)
{
    struct survey *s = (struct survey *)a;
    const struct topic *parent;
    if (!next_parent(s, &parent)) {
        jw_end_object(&a->w);
        jw_put_object(&a->w, "groupMeta");
        s->last_topic[0] = '\0';
        a->next = write_group_meta;
    } else if (parent) {
        jw_put_i64(&a->w, parent->name, lite_expiration_minutes(parent));
    }
    return true;
}

void lite_handle_broker_info(struct request *req)
{
    const struct front *f = req->context;
    struct light_counts counts = light_counts(f->state);
    struct survey *s = answer_new(req, sizeof *s, write_topic_meta);
    struct jw *w = &s->answer.w;
    jw_object(w);
    jw_put_cstr(w, "storeType", "default");
    jw_put_i64(w, "maxLmqNum", LIGHT_QUEUES_MAX);
    jw_put_i64(w, "currentLmqNum", counts.queues);
    jw_put_i64(w, "liteSubscriptionCount", counts.subscriptions);
    jw_put_i64(w, "orderInfoCount", counts.leases);
    jw_put_i64(w, "cqTableSize", counts.queues);
    jw_put_i64(w, "offsetTableSize", counts.cursors);
    jw_put_i64(w, "eventMapSize", 0);
    jw_put_object(w, "topicMeta");
    answer_start(&s->answer);
}

/* Returns the parent topic that the field names, or NULL if the request was refused. */
static const struct topic *find_parent(const struct request *req, const char *field)
{
    const struct front *f = req->context;
    struct str name = remoting_str(req->cmd, field);
    const struct topic *t = state_topic(f->state, name);
    if (!t)
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic %.*s does not exist", (int)name.len, name.p);
    else if (!lite_is_parent(t))
        reply_code(&req->reply, RC_INVALID_PARAMETER, "the message.type of topic %s is not LITE", t->name);
    else
        return t;
    return NULL;
}

static bool write_parent(struct answer *a)
{
    struct survey *s = (struct survey *)a;
    struct light_counts counts = light_counts(a->f->state);
    for (uint32_t n = 0; n < PIECE_BUCKETS && s->bucket < counts.buckets; n++)
        for (const struct light_queue *q = light_bucket(a->f->state, s->bucket++); q; q = q->next)
            s->count += q->topic_uid == s->topic_uid ? 1 : 0;
    if (s->bucket < counts.buckets || write_groups(s))
        return true;
    jw_end_array(&a->w);
    jw_put_i64(&a->w, "lmqNum", counts.queues);
    jw_put_i64(&a->w, "liteTopicCount", s->count);
    jw_end_object(&a->w);
    return false;
}

void lite_handle_parent_info(struct request *req)
{
    const struct topic *t = find_parent(req, "topic");
    if (!t)
        return;
    struct survey *s = answer_new(req, sizeof *s, write_parent);
    snprintf(s->topic, sizeof s->topic, "%s", t->name);
    s->topic_uid = t->uid;
    jw_object(&s->answer.w);
    jw_put_cstr(&s->answer.w, "topic", t->name);
    jw_put_i64(&s->answer.w, "ttl", lite_expiration_minutes(t));
    jw_put_array(&s->answer.w, "groups");
    answer_start(&s->answer);
}

/* ---- a lite topic and a client ---- */

static int64_t store_ms_at(const struct light_queue *q, uint64_t offset)
{
    return q && offset >= q->first && offset < light_end(q) ? (int64_t)light_row_at(q, offset).store_ms : -1;
}

void lite_handle_topic_info(struct request *req)
{
    const struct front *f = req->context;
    const struct topic *t = find_parent(req, "parentTopic");
    if (!t)
        return;
    struct light_name name = {t->uid, remoting_str(req->cmd, FIELD_LITE_TOPIC)};
    if (!lite_topic_name_ok(name.name)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, LITE_TOPIC_RULE);
        return;
    }
    const struct light_queue *q = light_find(f->state, name);
    struct bld body = bld_of(BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "parentTopic", t->name);
    jw_put_str(&w, "liteTopic", name.name);
    jw_put_bool(&w, "shardingToBroker", true);
    jw_put_object(&w, "topicOffset");
    jw_put_u64(&w, "minOffset", light_min(f->state, q));
    jw_put_u64(&w, "maxOffset", light_end(q));
    jw_put_i64(&w, "lastUpdateTimestamp", q ? store_ms_at(q, light_end(q) - 1) : 0);
    jw_end_object(&w);
    jw_put_array(&w, "subscriber");
    for (const struct lite_subscription *sub = lite_subscribers(f->state, name); sub;
         sub = LIST_NEXT(sub, of_topic)) {
        jw_object(&w);
        jw_put_cstr(&w, "clientId", sub->client->name);
        jw_put_cstr(&w, "group", sub->client->group->name);
        jw_end_object(&w);
    }
    jw_end_array(&w);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

void lite_handle_client_info(struct request *req)
{
    struct lite *lite = req->user;
    struct str group = remoting_str(req->cmd, "group");
    char client[CLIENT_ID_MAX + 1];
    struct binding b;
    if (!target_find_binding(lite->f, &req->reply, group, remoting_str(req->cmd, "parentTopic"), &b))
        return;
    if (!client_id_shorten(remoting_str(req->cmd, "clientId"), client)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "clientId is missing or invalid");
        return;
    }
    const struct lite_client *c =
        lite_client_find(light_group_find(lite->f->state, b.topic->uid, group), str_of(client));
    uint64_t idle_ms = readers_idle_ms(lite->readers, b.topic->uid, group, str_of(client));
    int64_t left = remoting_i64_or(req->cmd, "maxCount", LISTED_DEFAULT);
    struct bld body = bld_of(BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_cstr(&w, "parentTopic", b.topic->name);
    jw_put_str(&w, "group", group);
    jw_put_cstr(&w, "clientId", client);
    jw_put_i64(&w, "lastAccessTime", c ? (int64_t)(clock_wall_ms() - idle_ms) : -1);
    jw_put_i64(&w, "liteTopicCount", c ? c->count : 0);
    jw_put_array(&w, "liteTopicSet");
    for (const struct lite_subscription *sub = c ? LIST_FIRST(&c->subscriptions) : NULL; sub && left-- > 0;
         sub = LIST_NEXT(sub, of_client))
        jw_cstr(&w, sub->name);
    jw_end_array(&w);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

/* ---- the lag of a group ---- */

struct lag {
    char name[LITE_TOPIC_MAX + 1];
    uint64_t count;
    int64_t oldest_ms; /* the store time of the first unconsumed message, or -1 */
    int64_t rank;      /* The greatest comes first. */
};

struct top {
    struct lag items[TOP_MAX];
    uint32_t count;
};

struct group_lag {
    struct answer answer; /* first */
    char group[GROUP_NAME_MAX + 1];
    uint32_t topic_uid, bucket, top_max;
    uint64_t total;
    struct top by_count, by_age;
};

/* Acknowledged messages above the group's offset do not count. */
static struct lag lag_of(const struct state *s, const struct light_queue *q, struct str group)
{
    struct light_progress p = light_progress(s, q, group);
    struct lag lag = {.count = light_end(q) - p.offset, .oldest_ms = store_ms_at(q, p.offset)};
    for (const struct lite_delivery *d; (d = lite_delivery_at(p.lease, p.offset)); p.offset++)
        lag.count -= d->acked ? 1 : 0;
    return lag;
}

static void add_to_top(struct top *top, uint32_t max, struct lag lag, int64_t rank)
{
    uint32_t at = top->count;
    while (at > 0 && top->items[at - 1].rank < rank)
        at--;
    if (at == max)
        return;
    top->count = MIN(top->count + 1, max);
    memmove(&top->items[at + 1], &top->items[at], (top->count - at - 1) * sizeof lag);
    top->items[at] = lag;
    top->items[at].rank = rank;
}

static void write_top(struct jw *w, const char *key, const struct top *top)
{
    jw_put_array(w, key);
    for (const struct lag *lag = top->items; lag < top->items + top->count; lag++) {
        jw_object(w);
        jw_put_cstr(w, "liteTopic", lag->name);
        jw_put_u64(w, "lagCount", lag->count);
        jw_put_i64(w, "earliestUnconsumedTimestamp", lag->oldest_ms);
        jw_end_object(w);
    }
    jw_end_array(w);
}

static bool write_group_lag(struct answer *a)
{
    struct group_lag *g = (struct group_lag *)a;
    uint32_t end = light_counts(a->f->state).buckets;
    for (uint32_t n = 0; n < PIECE_BUCKETS && g->bucket < end; n++) {
        for (const struct light_queue *q = light_bucket(a->f->state, g->bucket++); q; q = q->next) {
            struct lag lag =
                q->topic_uid == g->topic_uid ? lag_of(a->f->state, q, str_of(g->group)) : (struct lag){0};
            if (lag.count == 0)
                continue;
            ENSURE(str_copy(light_name_of(q).name, lag.name, sizeof lag.name));
            g->total += lag.count;
            add_to_top(&g->by_count, g->top_max, lag, (int64_t)lag.count);
            add_to_top(&g->by_age, g->top_max, lag, -lag.oldest_ms);
        }
    }
    if (g->bucket < end)
        return true;
    jw_put_u64(&a->w, "totalLagCount", g->total);
    jw_put_i64(&a->w, "earliestUnconsumedTimestamp", g->by_age.count > 0 ? g->by_age.items[0].oldest_ms : -1);
    write_top(&a->w, "lagCountTopK", &g->by_count);
    write_top(&a->w, "lagTimestampTopK", &g->by_age);
    jw_end_object(&a->w);
    return false;
}

static void reply_topic_lag(const struct request *req, const struct binding *b, struct str lite_topic)
{
    const struct front *f = req->context;
    struct str group = str_of(b->group->name);
    const struct light_queue *q = light_find(f->state, (struct light_name){b->topic->uid, lite_topic});
    struct lag lag = lag_of(f->state, q, group);
    uint64_t offset = light_progress(f->state, q, group).offset;
    struct bld body = bld_of(BODY_MAX);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_str(&w, "group", group);
    jw_put_cstr(&w, "parentTopic", b->topic->name);
    jw_put_str(&w, "liteTopic", lite_topic);
    jw_put_u64(&w, "totalLagCount", lag.count);
    jw_put_i64(&w, "earliestUnconsumedTimestamp", lag.oldest_ms);
    jw_put_object(&w, "liteTopicOffsetWrapper");
    jw_put_u64(&w, "brokerOffset", light_end(q));
    jw_put_u64(&w, "consumerOffset", offset);
    jw_put_i64(&w, "lastTimestamp", offset > 0 ? store_ms_at(q, offset - 1) : 0);
    jw_end_object(&w);
    jw_end_object(&w);
    reply_body(&req->reply, &body);
}

/* Finds the parent of the request's group. Returns false if the request was refused. */
static bool find_own_binding(const struct request *req, struct binding *b)
{
    const struct front *f = req->context;
    struct str group = remoting_str(req->cmd, "group");
    const struct group *g = state_group(f->state, group);
    struct lite_group_config config = lite_group_config(g);
    if (config.topic[0])
        return target_find_binding(f, &req->reply, group, str_of(config.topic), b);
    reply_code(&req->reply, g ? RC_INVALID_PARAMETER : RC_SUBSCRIPTION_GROUP_NOT_EXIST, "group %.*s %s",
               (int)group.len, group.p, g ? "has no " ATTR_LITE_BIND_TOPIC : "does not exist");
    return false;
}

void lite_handle_group_info(struct request *req)
{
    const struct front *f = req->context;
    struct str lite_topic = remoting_str(req->cmd, FIELD_LITE_TOPIC);
    struct binding b;
    if (!find_own_binding(req, &b))
        return;
    /* The request does not name the parent, and whoever may create a group can bind it to any. */
    pending_keep_frame(req->kept, req);
    if (!admission_allows_message(f->admission, req->kept, &(struct message){.topic = str_of(b.topic->name)}))
        return;
    if (lite_topic.len > 0) {
        reply_topic_lag(req, &b, lite_topic);
        return;
    }
    struct group_lag *g = answer_new(req, sizeof *g, write_group_lag);
    int64_t top_max = remoting_i64_or(req->cmd, "topK", 0);
    snprintf(g->group, sizeof g->group, "%s", b.group->name);
    g->topic_uid = b.topic->uid;
    g->top_max = (uint32_t)(top_max > 0 ? MIN(top_max, TOP_MAX) : TOP_DEFAULT);
    jw_object(&g->answer.w);
    jw_put_cstr(&g->answer.w, "group", g->group);
    jw_put_cstr(&g->answer.w, "parentTopic", b.topic->name);
    answer_start(&g->answer);
}

/* The hints of all the group's clients are made anew, whichever client the request names. */
void lite_handle_trigger(struct request *req)
{
    struct lite *lite = req->user;
    struct binding b;
    if (!find_own_binding(req, &b))
        return;
    readers_on_change(lite->readers, (struct light_name){b.topic->uid, STR("")}, str_of(b.group->name));
    reply_ok(&req->reply);
}
