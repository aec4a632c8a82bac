/*
 * handle_stats.c - what operators ask about topics and those who read them: the queues of a topic (202), how far a
 * group has read (208), or all groups (317), which groups read a topic (300), which topics a group reads (343). Follows
 * RocketMQ's AdminBrokerProcessor.
 */
#include <string.h>

#include "broker/cluster/catalogue/identity.h"
#include "broker/cluster/catalogue/start_exchange.h"
#include "broker/cluster/static/static.h"
#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/stats/flows.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/responses/answer.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/readers/readers.h"
#include "broker/storage/retention/claims.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/clock.h"
#include "common/base/cut.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/queue_key.h"

#define QUEUES_AT_ONCE  64u /* in one piece of an answer */
#define READERS_AT_ONCE 256u
#define LOADS_MAX       2u /* for one queue: the rows before and at the offset may lie in two blocks */

/* ---- 202: the queues of a topic ---- */

static void write_queue_key(const struct front *f, struct jw *w, struct str topic, uint32_t queue_id)
{
    queue_key_write(w, topic, str_of(f->settings->broker_name), queue_id);
}

struct topic_stats {
    struct answer answer; /* first */
    char topic[TOPIC_NAME_MAX + 1];
    uint32_t next, count; /* queues */
    double tps;
};

static void write_topic_queue(const struct front *f, struct jw *w, struct str topic, uint32_t queue_id)
{
    uint64_t min = 0, max = 0;
    (void)!state_queue_bounds(f->state, topic, queue_id, &min, &max);
    write_queue_key(f, w, topic, queue_id);
    jw_object(w);
    jw_put_i64(w, "lastUpdateTimestamp",
               max > min ? (int64_t)state_store_time(f->state, topic, queue_id, max - 1) : 0);
    jw_put_i64(w, "maxOffset", (int64_t)max);
    jw_put_i64(w, "minOffset", (int64_t)min);
    jw_end_object(w);
}

static bool write_topic_queues(struct answer *a)
{
    struct topic_stats *s = (struct topic_stats *)a;
    for (uint32_t i = 0; i < QUEUES_AT_ONCE && s->next < s->count; i++)
        write_topic_queue(a->f, &a->w, str_of(s->topic), s->next++);
    if (s->next < s->count)
        return true;
    jw_end_object(&a->w);
    jw_key(&a->w, "topicPutTps");
    jw_double(&a->w, s->tps);
    jw_end_object(&a->w);
    return false;
}

void handle_topic_stats(struct request *req)
{
    const struct report_handlers *handlers = req->user;
    struct str name = remoting_str(req->cmd, "topic");
    const struct topic *t = state_topic(handlers->f->state, name);
    if (!t) {
        reply_code(&req->reply, RC_TOPIC_NOT_EXIST, "topic[%.*s] not exist", (int)name.len, name.p);
        return;
    }
    struct topic_stats *s = answer_new(req, sizeof *s, write_topic_queues);
    memcpy(s->topic, t->name, t->name_len);
    s->count = topic_queues(t);
    s->tps = reading_tps(flows_read(handlers->flows, t->uid, FLOWS_IN, METER_MINUTE));
    jw_object(&s->answer.w);
    jw_put_object(&s->answer.w, "offsetTable");
    answer_start(&s->answer);
}

/* ---- names: first all are found, each once, then the answer is written about them ---- */

struct name {
    UT_hash_handle hh;
    char text[TOPIC_NAME_MAX + 1];
};

struct names_answer {
    struct answer answer;            /* first */
    char about[TOPIC_NAME_MAX + 1];  /* the group (208, 343) or topic (300) that was asked for */
    bool (*write)(struct answer *a); /* the next piece, when all names are there */
    struct name *names;              /* those not written yet */
    /* 208, 317 */
    uint32_t queue; /* of the first name, the next to write */
    uint32_t loads; /* of index rows for that queue */
    bool only_ordered;
    /* The client takes brokerOffset - consumerOffset for the lag, as RocketMQ's tools do. */
    bool subtracts_only;
    bool wants_logical_offsets; /* See static_reported_offset. */
    double tps;
    uint64_t lag, in_flight; /* sums */
    bool offsets_only;       /* of 300, a field of our own: a subscription alone does not count */
    bool with_claims;        /* of 300, another one: see introducer.h */
};

static void add_name(struct names_answer *n, const char *text)
{
    struct name *name;
    size_t len = strlen(text);
    HASH_FIND(hh, n->names, text, len, name);
    if (name)
        return;
    name = mem_new(1, sizeof *name);
    memcpy(name->text, text, len);
    HASH_ADD_KEYPTR(hh, n->names, name->text, len, name);
}

static void drop_first_name(struct names_answer *n)
{
    struct name *name = n->names;
    HASH_DEL(n->names, name);
    free(name);
}

static void release_names(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    while (n->names)
        drop_first_name(n);
}

static struct names_answer *names_answer_new(const struct request *req, struct str about,
                                             bool (*find)(struct answer *a), bool (*write)(struct answer *a))
{
    struct names_answer *n = answer_new(req, sizeof *n, find);
    n->answer.release = release_names;
    n->write = write;
    n->subtracts_only = req->reply.library.language != LANG_OTHER;
    n->wants_logical_offsets = req->cmd->code == GET_CONSUME_STATS && knows_static_topics(req->reply.library);
    (void)str_copy(about, n->about, sizeof n->about); /* too long: nobody has this name */
    return n;
}

static bool write_name(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    if (n->names) {
        jw_cstr(&a->w, n->names->text);
        drop_first_name(n);
        return true;
    }
    jw_end_array(&a->w);
    jw_end_object(&a->w);
    return false;
}

static void begin_names(struct names_answer *n, const char *key)
{
    jw_object(&n->answer.w);
    jw_put_array(&n->answer.w, key);
    answer_start(&n->answer);
}

/* ---- 300: which groups read a topic ---- */

/* Members of the group subscribe to the topic. */
static bool find_subscriber(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    const struct client_group *g = walk_next(&a->walk);
    if (!g)
        a->next = n->write;
    else if (clients_subscription(g, str_of(n->about)))
        add_name(n, g->name);
    return true;
}

/* The group has offsets on the topic. */
static bool find_reader(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    const struct progress *p = walk_next(&a->walk);
    if (p) {
        char group[GROUP_NAME_MAX + 1];
        ENSURE(str_copy(p->group, group, sizeof group));
        add_name(n, group);
    } else if (n->offsets_only) {
        a->next = n->write;
    } else {
        clients_walk_groups(a->f->clients, CLIENT_CONSUMER, answer_new_walk(a));
        a->next = find_subscriber;
    }
    return true;
}

static void begin_groups(struct answer *a, const char *key, bool (*next)(struct answer *a))
{
    jw_end_array(&a->w);
    jw_put_array(&a->w, key);
    state_walk_progress_on_topic(a->f->state, str_of(((struct names_answer *)a)->about), answer_new_walk(a));
    a->next = next;
}

/* Names the groups that a mark leaves without a claim. Every broker group knows the system groups and traces itself. */
static bool write_not_owed(struct answer *a)
{
    const struct progress *p = walk_next(&a->walk);
    if (!p)
        begin_groups(a, "groupList", find_reader);
    else if (claim_is_ended_by_mark(claim_reason_of(a->f, p->group, p->topic)))
        jw_str(&a->w, p->group);
    return true;
}

static bool is_introduced(const struct names_answer *n, const struct known_reader *r)
{
    return r->id.client.len > 0 ||
           (n->with_claims && r->id.light_queue.len == 0 && !r->members && !reader_is_release_mark(r) &&
            !reader_tracker_is_redundant(n->answer.f->state, r));
}

/* Another broker group also wants the broadcasting members, which have no offsets. The groups follow them. */
static bool write_broadcasters(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    const struct topic *t = state_topic(a->f->state, str_of(n->about));
    for (uint32_t i = 0; i < READERS_AT_ONCE; i++) {
        const struct known_reader *r = t ? walk_next(&a->walk) : NULL;
        if (!r) {
            begin_groups(a, n->with_claims ? "notOwed" : "groupList",
                         n->with_claims ? write_not_owed : find_reader);
            break;
        }
        if (r->id.topic_uid != t->uid || !is_introduced(n, r))
            continue;
        jw_object(&a->w);
        jw_put_str(&a->w, "group", r->id.group);
        jw_put_str(&a->w, "clientId", r->id.client);
        jw_end_object(&a->w);
    }
    return true;
}

void handle_topic_groups(struct request *req)
{
    const struct front *f = req->context;
    if (remoting_has(req->cmd, FIELD_START_OF)) {
        const struct report_handlers *handlers = req->user;
        start_exchange_answer(handlers->start_exchange, req);
        return;
    }
    /* A stranger's topic of this name is another topic, and has none of our readers. */
    bool is_stranger = identity_is_stranger(f, remoting_str(req->cmd, FIELD_SENDER));
    struct str topic = is_stranger ? STR("") : remoting_str(req->cmd, "topic");
    struct names_answer *n = names_answer_new(req, topic, find_reader, write_name);
    n->offsets_only = remoting_bool_or(req->cmd, "offsetsOnly", false);
    n->with_claims = remoting_bool_or(req->cmd, "claims", false);
    if (remoting_bool_or(req->cmd, "broadcasters", false)) {
        n->answer.next = write_broadcasters;
        state_walk_readers(f->state, &n->answer.walk);
        begin_names(n, "broadcasters");
        return;
    }
    state_walk_progress_on_topic(f->state, topic, &n->answer.walk);
    begin_names(n, "groupList");
}

/* ---- 343: which topics a group reads ---- */

/* It subscribes to them. Deleted ones are left out, because tools fail on them. */
static void find_subscriptions(struct names_answer *n)
{
    const struct front *f = n->answer.f;
    const struct client_group *g = clients_group(f->clients, CLIENT_CONSUMER, str_of(n->about));
    const struct subscription *s;
    struct walk w;
    if (!g)
        return;
    clients_walk_subscriptions(f->clients, g, &w);
    while ((s = walk_next(&w))) {
        if (state_topic(f->state, str_of(s->topic)))
            add_name(n, s->topic);
    }
    walk_end(&w);
}

/* It has offsets on them. */
static bool find_topic(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    const struct progress *p = walk_next(&a->walk);
    if (p) {
        add_name(n, p->topic->name);
    } else {
        find_subscriptions(n);
        a->next = n->write;
    }
    return true;
}

void handle_topics_of_group(struct request *req)
{
    const struct front *f = req->context;
    struct str group = remoting_str(req->cmd, "group");
    struct names_answer *n = names_answer_new(req, group, find_topic, write_name);
    state_walk_progress_of_group(f->state, group, &n->answer.walk);
    begin_names(n, "topicList");
}

/* ---- 208: how far a group has read ---- */

static void put_age(struct jw *w, const char *key, uint64_t wall_ms)
{
    uint64_t now_ms = clock_wall_ms();
    if (wall_ms > 0)
        jw_put_u64(w, key, now_ms > wall_ms ? now_ms - wall_ms : 0);
}

/* RocketMQ's OffsetWrapper, and what we know besides (docs/internals/formats/stats.md). Its tools pass over that. */
static void write_lag(const struct front *f, struct jw *w, const struct lag *lag, int64_t consumer_offset)
{
    const struct place *p = &lag->place;
    jw_object(w);
    jw_put_u64(w, "brokerOffset", p->end);
    jw_put_i64(w, "consumerOffset", consumer_offset);
    jw_put_u64(w, "lastTimestamp", lag->place.consumed_ms);
    jw_put_u64(w, "pullOffset", p->offset + p->in_flight);
    if (!p->known) {
        jw_put_bool(w, "neverCommitted", true);
    }
    if (p->known && p->offset < p->begin)
        jw_put_u64(w, "deleted", p->begin - p->offset);
    if (p->pop) {
        jw_put_bool(w, "pop", true);
        jw_put_u64(w, "acknowledged", p->settled);
        jw_put_u64(w, "retried", p->retried);
        jw_put_u64(w, "maxAttempt", p->max_attempt);
    }
    if (lag->client) {
        jw_put_cstr(w, "clientId", lag->client);
        jw_put_u64(w, "lastPullTimestamp", p->pulled_ms);
    }
    put_age(w, "lagMillis", p->oldest_ms);
    if (lag_is_stuck(f, lag)) {
        put_age(w, "stuckMillis", p->still_ms);
        jw_put_u64(w, "stuckPosition", lag->position);
        jw_put_u64(w, "stuckOffset", place_stalled_offset(p));
    }
    jw_end_object(w);
}

/* Some queues of the first name. True: there are more. */
static bool write_queues_of(struct names_answer *n, const struct topic *t)
{
    struct answer *a = &n->answer;
    const struct report_handlers *handlers = a->user;
    uint32_t count = retired_queues_to_count(a->f->state, str_of(n->about), t);
    for (uint32_t i = 0; i < LAG_QUEUES_AT_ONCE && n->queue < count; i++, n->queue++) {
        struct lag lag = lag_as_committed(handlers->group_progress, str_of(n->about), t, n->queue);
        if (lag.cold && n->loads++ < LOADS_MAX) {
            answer_load_row(a, str_of(t->name), n->queue, lag.cold_offset);
            return true;
        }
        n->loads = 0;
        n->lag += place_lag(&lag.place);
        n->in_flight += lag.place.in_flight;
        if (n->subtracts_only) {
            /* On a static topic, offset 0 can mean that the group is still in an earlier piece. */
            if (lag.place.known && lag.place.offset < lag.place.begin && !t->static_topic)
                lag.place.offset = lag.place.begin;
            lag.place.offset += lag.place.settled;
            lag.place.settled = 0;
        }
        write_queue_key(a->f, &a->w, str_of(t->name), n->queue);
        bool is_logical = t->static_topic && n->wants_logical_offsets;
        write_lag(a->f, &a->w, &lag,
                  is_logical ? static_reported_offset(t, n->queue, lag.place.offset)
                             : (int64_t)lag.place.offset);
    }
    return n->queue < count;
}

static void begin_consume_stats(struct names_answer *n)
{
    n->tps = 0;
    jw_object(&n->answer.w);
    jw_put_object(&n->answer.w, "offsetTable");
}

static bool write_consume_stats(struct answer *a)
{
    const struct report_handlers *handlers = a->user;
    struct names_answer *n = (struct names_answer *)a;
    if (!n->names) {
        jw_end_object(&a->w);
        jw_key(&a->w, "consumeTps");
        jw_double(&a->w, n->tps);
        jw_end_object(&a->w);
        return false;
    }
    const struct topic *t = state_topic(a->f->state, str_of(n->names->text));
    if (t && (t->order || !n->only_ordered)) {
        if (write_queues_of(n, t))
            return true;
        if (n->about[0]) /* else it would mean FLOWS_IN */
            n->tps += reading_tps(flows_read(handlers->flows, t->uid, str_of(n->about), METER_MINUTE));
    }
    drop_first_name(n);
    n->queue = 0;
    return true;
}

void handle_consume_stats(struct request *req)
{
    const struct front *f = req->context;
    struct str group = remoting_str(req->cmd, "consumerGroup"), only = remoting_str(req->cmd, "topicList");
    bool is_list = only.len > 0;
    if (!is_list)
        only = remoting_str(req->cmd, "topic");
    if (group.len > GROUP_NAME_MAX) /* nobody has this name */
        group = STR("");
    struct names_answer *n = names_answer_new(req, group, find_topic, write_consume_stats);
    if (only.len == 0)
        state_walk_progress_of_group(f->state, group, &n->answer.walk);
    else
        n->answer.next = n->write;
    while (only.len > 0) {
        /* Only the list is split: the field `topic` is authorized as one name. */
        const struct topic *t = state_topic(f->state, is_list ? str_cut(&only, ';') : only);
        if (t)
            add_name(n, t->name);
        if (!is_list)
            break;
    }
    begin_consume_stats(n);
    answer_start(&n->answer);
}

/* ---- 317: the same for one group after the other ---- */

static bool next_group(struct answer *a)
{
    struct names_answer *n = (struct names_answer *)a;
    const struct group *g = state_group_after(a->f->state, str_of(n->about));
    if (!g) {
        jw_end_array(&a->w);
        jw_put_u64(&a->w, "totalDiff", n->lag);
        jw_put_u64(&a->w, "totalInflightDiff", n->in_flight);
        jw_end_object(&a->w);
        return false;
    }
    ENSURE(str_copy(str_of(g->name), n->about, sizeof n->about));
    jw_object(&a->w);
    jw_put_array(&a->w, g->name);
    begin_consume_stats(n);
    state_walk_progress_of_group(a->f->state, str_of(g->name), answer_new_walk(a));
    a->next = find_topic;
    return true;
}

static bool write_group(struct answer *a)
{
    if (!write_consume_stats(a)) {
        jw_end_array(&a->w);
        jw_end_object(&a->w);
        a->next = next_group;
    }
    return true;
}

void handle_broker_consume_stats(struct request *req)
{
    const struct front *f = req->context;
    struct names_answer *n = names_answer_new(req, STR(""), next_group, write_group);
    n->only_ordered = remoting_bool_or(req->cmd, "isOrder", false);
    jw_object(&n->answer.w);
    jw_put_cstr(&n->answer.w, "brokerAddr", f->address);
    jw_put_array(&n->answer.w, "consumeStatsList");
    answer_start(&n->answer);
}
