/* subscription_query.c - one query for each connection and group, on which its pulls wait; see subscription_query.h. */
#include "broker/pipeline/clients/subscription_query.h"

#include <sys/param.h>

#include "broker/pipeline/clients/links.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/request/gate.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/protocol/codes.h"

#define WAITING_MAX        8192u   /* This limits the waiting pulls of all queries. */
#define RESPONSE_NODES_MAX 200000u /* This limits the JSON of a response, which also describes each queue. */
/* This is the retry limit of a consumer that has not told its own: the lowest that allows a retry. */
#define UNKNOWN_RETRY_LIMIT 1
#define OFFSETS_RECHECK_MS  100u /* A group that lacks offsets is looked at so often for each member. */

struct query {
    struct query_key {
        uint64_t handle_id;
        char group[GROUP_NAME_MAX + 1];
    } key;
    struct subscription_queries *all;
    struct client_handle handle;
    char client_id[CLIENT_ID_MAX + 1];
    struct pending **waiting;
    uint32_t count, cap;
    UT_hash_handle hh;
};

struct subscription_queries {
    const struct front *f;
    struct pushes *pushes;
    struct query *queries;
    uint32_t waiting;
};

static void register_subscriptions(const struct query *q, const struct json *list)
{
    struct clients *clients = q->all->f->clients;
    struct str group = str_of(q->key.group);
    struct client_group *g = clients_resume_heartbeat(clients, group, str_of(q->client_id), q->key.handle_id);
    if (!g)
        return;
    for (const struct json *s = list->first; s; s = s->next)
        (void)clients_subscribe(clients, g, json_get_str(s, "topic"), json_get_str(s, "expressionType"),
                                json_get_str(s, "subString"), json_get_i64(s, "subVersion", 0));
    clients_subscribed(clients, g);
    clients_settle(clients);
}

/* With an interval or a lower threshold, the consumer would get ahead of the pace that its owner has set. With batches,
 * its listener would get larger ones. A consumer that does not tell one of these settings gets no large pulls. */
static bool takes_large_pulls(const struct json *properties)
{
    static const struct {
        const char *name;
        int64_t min, max;
    } defaults[] = {{"pullInterval", 0, 0},
                    {"consumeMessageBatchMaxSize", 1, 1},
                    {"pullThresholdForQueue", 1000, INT32_MAX},
                    {"pullThresholdForTopic", -1, -1},
                    {"pullThresholdSizeForQueue", 100, INT32_MAX},
                    {"pullThresholdSizeForTopic", -1, -1},
                    {"consumeConcurrentlyMaxSpan", 2000, INT32_MAX}};
    for (size_t i = 0; i < sizeof defaults / sizeof defaults[0]; i++) {
        int64_t value;
        if (!str_to_i64(json_get_str(properties, defaults[i].name), &value) || value < defaults[i].min ||
            value > defaults[i].max)
            return false;
    }
    int64_t pop_threshold; /* Clients before 5.0 cannot pop, and have none. */
    return !str_to_i64(json_get_str(properties, "popThresholdForQueue"), &pop_threshold) ||
           pop_threshold >= JAVA_POP_THRESHOLD;
}

/* Returns false if the body is malformed. */
static bool read_response(const struct query *q, struct str body, struct client_settings *told)
{
    struct json_doc *doc;
    struct err err;
    if (json_parse(body, RESPONSE_NODES_MAX, &doc, &err) != 0)
        return false;
    const struct json *list = json_get(json_root(doc), "subscriptionSet");
    if (list && list->first && q->count > 0)
        register_subscriptions(q, list);
    const struct json *properties = json_get(json_root(doc), "properties");
    int64_t limit;
    told->has_retry_limit = str_to_i64(json_get_str(properties, "maxReconsumeTimes"), &limit) && limit >= 0;
    told->retry_limit = told->has_retry_limit ? (int32_t)MIN(limit, INT32_MAX) : 0;
    told->takes_large_pulls = takes_large_pulls(properties);
    json_free(doc);
    return true;
}

/* `response` is NULL if none has come. */
static void finish(const struct query *q, const struct remoting_cmd *response)
{
    const struct front *f = q->all->f;
    struct client_settings told = {.handle_id = q->key.handle_id};
    bool has_told = response && response->code == RC_SUCCESS && read_response(q, response->body, &told);
    struct client_settings *settings =
        clients_settings(f->clients, str_of(q->key.group), str_of(q->client_id));
    if (!settings)
        return;
    told.spared_until_ms = settings->spared_until_ms;
    /* An error counts as silence. Beyond its retry limit a consumer drops messages, so that is never guessed. */
    if (has_told)
        *settings = told;
    settings->takes_large_pulls = told.takes_large_pulls;
    settings->asked_ms = loop_now_ms(f->loop);
}

static void on_response(const struct front *f, void *ctx, int err, const struct remoting_cmd *response)
{
    struct query *q = ctx;
    if (!f->stopped)
        finish(q, err == 0 ? response : NULL);
    HASH_DEL(q->all->queries, q);
    q->all->waiting -= q->count;
    for (uint32_t i = 0; i < q->count; i++)
        gate_again(q->waiting[i]);
    free(q->waiting);
    free(q);
}

static void ask(struct query *q)
{
    struct remoting_out out;
    remoting_request(&out, REMOTING_JSON, GET_CONSUMER_RUNNING_INFO, 0, false);
    remoting_put_str(&out, "consumerGroup", str_of(q->key.group));
    remoting_put_str(&out, "clientId", str_of(q->client_id));
    remoting_put_bool(&out, "jstackEnable", false);
    push_call(q->all->pushes, &q->handle, &out, STR(""), SUBSCRIPTION_QUERY_TIMEOUT_MS, on_response, q);
}

/* Processes can share a client id, so the request's own connection is preferred. */
static struct client_handle handle_for(const struct subscription_queries *all, const struct pending *p,
                                       const struct client_group *g, const struct client *member)
{
    bool is_direct = clients_has_link(all->f->clients, str_of(g->name), str_of(member->id), p->handle.id);
    return is_direct ? p->handle : member->handle;
}

/* Returns the member that has sent the request if it is a Java consumer with remoting, or NULL. */
static const struct client *java_sender(const struct subscription_queries *all, const struct pending *p,
                                        const struct client_group *g)
{
    char sender[CLIENT_ID_MAX + 1];
    clients_name(all->f->clients, p, sender);
    const struct client *member = clients_member(g, str_of(sender));
    return member && member->language == LANG_JAVA && !member->grpc ? member : NULL;
}

/* Asks the member, unless that is under way. `waiting`, which may be NULL, starts over afterwards. */
static void query(struct subscription_queries *all, const struct client_group *g, const struct client *member,
                  struct client_handle handle, struct pending *waiting)
{
    struct query_key key;
    memset(&key, 0, sizeof key);
    key.handle_id = handle.id;
    ENSURE(str_copy(str_of(g->name), key.group, sizeof key.group));
    struct query *q;
    HASH_FIND(hh, all->queries, &key, sizeof key, q);
    bool is_new = !q;
    if (is_new) {
        q = mem_new(1, sizeof *q);
        memcpy(&q->key, &key, sizeof key);
        q->all = all;
        q->handle = handle;
        memcpy(q->client_id, member->id, sizeof q->client_id);
        HASH_ADD(hh, all->queries, key, sizeof key, q);
    }
    if (waiting) {
        q->waiting = mem_grow(q->waiting, q->count, &q->cap, sizeof q->waiting[0]);
        q->waiting[q->count++] = waiting;
        all->waiting++;
    }
    if (is_new)
        ask(q);
}

bool subscription_query_start(struct subscription_queries *all, const struct request *pull,
                              const struct client_group *g)
{
    struct pending *p = pull->kept;
    const struct client *member = java_sender(all, p, g);
    if (!member || p->subscription_queried || all->waiting == WAITING_MAX)
        return false;
    p->subscription_queried = true;
    query(all, g, member, handle_for(all, p, g, member), gate_keep(pull));
    return true;
}

/* Returns true if the group has a stored offset in each queue of its topics. Retries always begin at a told offset. */
static bool has_all_offsets(const struct front *f, const struct client_group *g)
{
    bool has_all = true;
    struct walk walk;
    clients_walk_subscriptions(f->clients, g, &walk);
    while (has_all && walk_peek(&walk)) {
        struct str topic = str_of(((const struct subscription *)walk_next(&walk))->topic);
        const struct topic *t = str_starts(topic, RETRY_PREFIX) ? NULL : state_topic(f->state, topic);
        uint64_t offset;
        for (uint32_t id = 0; t && has_all && id < t->read_queues; id++)
            has_all = state_offset(f->state, str_of(g->name), topic, id, &offset) == 0;
    }
    walk_end(&walk);
    return has_all;
}

/* Returns false while the member may lack an offset; see subscription_query.h. A group that begins at the end is told
 * its offsets, and one that broadcasts reads them from a file. */
static bool can_answer(const struct front *f, const struct client_group *g, const struct client *member)
{
    uint64_t now_ms = loop_now_ms(f->loop);
    if (now_ms < member->settings.spared_until_ms)
        return false;
    if (g->model.broadcasting || strcmp(g->model.from_where, "CONSUME_FROM_LAST_OFFSET") == 0 ||
        member->settings.takes_large_pulls || has_all_offsets(f, g))
        return true;
    clients_settings(f->clients, str_of(g->name), str_of(member->id))->spared_until_ms =
        now_ms + OFFSETS_RECHECK_MS;
    return false;
}

void subscription_query_on_missing_offset(struct subscription_queries *all, const struct pending *pull,
                                          struct str group)
{
    char sender[CLIENT_ID_MAX + 1];
    clients_name(all->f->clients, pull, sender);
    struct client_settings *settings = clients_settings(all->f->clients, group, str_of(sender));
    if (settings)
        settings->spared_until_ms = loop_now_ms(all->f->loop) + MISSING_OFFSET_MS;
}

bool subscription_query_takes_large_pulls(struct subscription_queries *all, const struct pending *pull,
                                          struct str group)
{
    const struct client_group *g = clients_group(all->f->clients, CLIENT_CONSUMER, group);
    const struct client *member = g ? java_sender(all, pull, g) : NULL;
    if (!member || strcmp(g->model.consume_type, "CONSUME_PASSIVELY") != 0)
        return false;
    struct client_handle handle = handle_for(all, pull, g, member);
    const struct client_settings *told = &member->settings;
    uint64_t age_ms = told->asked_ms > 0 ? loop_now_ms(all->f->loop) - told->asked_ms : UINT64_MAX;
    bool takes = told->takes_large_pulls && told->handle_id == handle.id && age_ms < LARGE_PULLS_VALID_MS;
    bool is_due = age_ms >= (told->takes_large_pulls ? LARGE_PULLS_VALID_MS / 2 : SMALL_PULLS_VALID_MS);
    if (is_due && can_answer(all->f, g, member))
        query(all, g, member, handle, NULL);
    return takes;
}

bool subscription_query_retry_limit(struct subscription_queries *all, const struct request *pop,
                                    struct str group, int32_t *times)
{
    if (pop->reply.library.language != LANG_JAVA || pop->reply.library.version < VERSION_5_0_0)
        return true; /* No other client that pops has such a limit. */
    const struct client_group *g = clients_group(all->f->clients, CLIENT_CONSUMER, group);
    if (!g || strcmp(g->model.consume_type, "CONSUME_PASSIVELY") != 0)
        return true;
    char sender[CLIENT_ID_MAX + 1];
    clients_name(all->f->clients, pop->kept, sender);
    const struct client *member = clients_member(g, str_of(sender));
    const struct client_settings *limit = member ? &member->settings : NULL;
    /* A new connection may belong to a new process with the same id. */
    if (limit && limit->handle_id != 0 && limit->handle_id == member->handle.id) {
        if (limit->has_retry_limit)
            *times = limit->retry_limit;
        return true;
    }
    *times = UNKNOWN_RETRY_LIMIT;
    /* A silent consumer is asked once for each heartbeat. */
    return !limit || limit->asked_ms > member->seen_ms || !subscription_query_start(all, pop, g);
}

struct subscription_queries *subscription_queries_new(const struct front *f, struct pushes *pushes)
{
    struct subscription_queries *all = mem_new(1, sizeof *all);
    all->f = f;
    all->pushes = pushes;
    return all;
}

/* push.c has ended the open queries at EVENT_CANCEL. */
static void subscription_queries_free(void *self, const struct front_event *)
{
    struct subscription_queries *all = self;
    ENSURE(!all->queries);
    free(all);
}

const struct module subscription_queries_module = {{
    [EVENT_FREE] = subscription_queries_free,
}};
