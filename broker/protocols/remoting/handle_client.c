/*
 * handle_client.c - what clients say of themselves: heartbeats (34), leaving (35), a filter that they want to use (46),
 * the wish to hear who leads (WATCH_LEADER). Follows RocketMQ's ClientManageProcessor.
 */
#include "broker/messaging/consume/hold.h"
#include "broker/messaging/pop/pop.h"
#include "broker/messaging/transaction/hasten.h"
#include "broker/pipeline/clients/clients.h"
#include "broker/pipeline/clients/member_copies.h"
#include "broker/pipeline/clients/start_tracker.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/filter/filters.h"
#include "broker/pipeline/replica/watchers.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/protocols/remoting/peer_subscriptions.h"
#include "broker/storage/retention/reader_tracker.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"

#define HEARTBEAT_NODES_MAX 200000u
#define WISHES_TEXT_MAX     4096u /* bytes that are kept of one member's own subscriptions */

static bool read_client(struct request *req, struct str id, struct client *who)
{
    *who = (struct client){.full_id = id,
                           .handle = req->handle,
                           .language = req->cmd->language,
                           .version = req->cmd->version,
                           .addr = req->client};
    (void)str_copy(req->identity.user, who->user, sizeof who->user);
    if (client_id_shorten(id, who->id))
        return true;
    reply_code(&req->reply, RC_INVALID_PARAMETER, "clientID is missing, over %u bytes or has a NUL in it",
               CLIENT_ID_FULL_MAX);
    return false;
}

/* Java and Go clients send the names of enums, C++ clients their numbers. */
static struct str enum_text(const struct json *node, const char *const *names, int count)
{
    struct str text = json_str(node);
    int64_t ordinal;
    if (str_to_i64(text, &ordinal) && ordinal >= 0 && ordinal < count)
        return str_of(names[ordinal]);
    return text;
}

static struct client_model read_model(const struct json *consumer)
{
    static const char *const message_models[] = {"BROADCASTING", "CLUSTERING"};
    static const char *const types[] = {"CONSUME_ACTIVELY", "CONSUME_PASSIVELY", "CONSUME_POP"};
    static const char *const from_wheres[] = {
        "CONSUME_FROM_LAST_OFFSET",  "CONSUME_FROM_LAST_OFFSET_AND_FROM_MIN_WHEN_BOOT_FIRST",
        "CONSUME_FROM_MIN_OFFSET",   "CONSUME_FROM_MAX_OFFSET",
        "CONSUME_FROM_FIRST_OFFSET", "CONSUME_FROM_TIMESTAMP"};
    struct client_model m = {
        .broadcasting =
            str_is(enum_text(json_get(consumer, "messageModel"), message_models, 2), "BROADCASTING")};
    /* What does not fit is none of the names that matter. */
    (void)str_copy(enum_text(json_get(consumer, "consumeType"), types, 3), m.consume_type,
                   sizeof m.consume_type);
    (void)str_copy(enum_text(json_get(consumer, "consumeFromWhere"), from_wheres, 6), m.from_where,
                   sizeof m.from_where);
    return m;
}

/* Returns the group, or NULL with the cause in `refusal`. */
static struct client_group *join(const struct front *f, enum client_kind kind, struct str name,
                                 const struct client *who, struct err *refusal)
{
    struct client_group *g = clients_join(f->clients, kind, name, who);
    if (g)
        return g;
    if (clients_group_name_ok(kind, name))
        (void)err_set(refusal, ERR_BUSY, "this broker has no room for more clients or subscriptions");
    else
        (void)err_set(refusal, ERR_INVALID,
                      "a %s group's name has 1 to %d characters out of a-z A-Z 0-9 _ - %% |: \"%.*s\"",
                      kind == CLIENT_PRODUCER ? "producer" : "consumer",
                      kind == CLIENT_PRODUCER ? PRODUCER_GROUP_MAX : GROUP_NAME_MAX, (int)name.len,
                      name.p ? name.p : "");
    return NULL;
}

static void join_producer(const struct client_handlers *handlers, struct str name, const struct client *who,
                          struct err *refusal)
{
    bool was_away = !clients_group(handlers->f->clients, CLIENT_PRODUCER, name);
    if (join(handlers->f, CLIENT_PRODUCER, name, who, refusal) && was_away &&
        state_half_count_of(handlers->f->state, name) > 0)
        hasten_group(handlers->hasten, name);
}

/* The digest is a sum, since clients list their topics in any order. They add the retry topic by themselves, or not. */
static void note_wishes(const struct front *f, struct client_group *g, const struct client *who,
                        const struct json *list)
{
    struct bld text = bld_of(WISHES_TEXT_MAX);
    struct jw w = jw_of(&text);
    uint32_t digest = 0;
    jw_object(&w);
    for (const struct json *s = list ? list->first : NULL; s; s = s->next) {
        struct str topic = json_get_str(s, "topic"), expression = json_get_str(s, "subString");
        if (!topic_name_ok(topic) || str_starts(topic, RETRY_PREFIX))
            continue;
        expression = expression.len > 0 ? expression : STR("*");
        digest += crc32c(crc32c(0, topic.p, topic.len), expression.p, expression.len);
        jw_key_str(&w, topic);
        jw_str(&w, expression);
    }
    jw_end_object(&w);
    struct str json = text.full ? STR("") : (struct str){(const char *)text.b->data, text.b->len};
    clients_set_wishes(f->clients, g, str_of(who->id), json, digest);
    bld_drop(&text);
}

static void subscribe(const struct front *f, struct client_group *g, const struct json *s,
                      struct err *refusal)
{
    struct str topic = json_get_str(s, "topic"), expression = json_get_str(s, "subString");
    if (!clients_subscribe(f->clients, g, topic, json_get_str(s, "expressionType"), expression,
                           json_get_i64(s, "subVersion", 0)))
        (void)err_set(
            refusal, ERR_INVALID,
            "the subscription to %.*s is not registered: its expression of %zu bytes is too long, or "
            "this broker has no room for more",
            (int)topic.len, topic.p, expression.len);
}

/* Returns true if the answer should wait for the start of a new subscription. */
static bool note_reader(const struct client_handlers *handlers, const struct client_group *g,
                        const struct client *who, struct str topic)
{
    const struct topic *t = state_topic(handlers->f->state, topic);
    struct str member = g->model.broadcasting ? str_of(who->id) : STR("");
    if (!t)
        start_tracker_expect_topic(reader_tracker_starts(handlers->reader_tracker), topic, str_of(g->name),
                                   member);
    return reader_tracker_on_topic(handlers->reader_tracker, str_of(g->name), t, member);
}

/* A broadcasting member reads only the topics in its own list, if the heartbeat has one. */
static bool note_readers(const struct client_handlers *handlers, const struct client_group *g,
                         const struct client *who, const struct json *list)
{
    bool waits = false;
    if (g->model.broadcasting && list) {
        for (const struct json *s = list->first; s; s = s->next)
            if (clients_subscription(g, json_get_str(s, "topic")))
                waits |= note_reader(handlers, g, who, json_get_str(s, "topic"));
        return waits;
    }
    struct walk walk;
    clients_walk_subscriptions(handlers->f->clients, g, &walk);
    for (const struct subscription *s; (s = walk_next(&walk));)
        waits |= note_reader(handlers, g, who, str_of(s->topic));
    walk_end(&walk);
    return waits;
}

static void note_pop_filters(const struct client_handlers *handlers, const struct client_group *g,
                             const struct client *who, const struct json *list, bool is_repeated)
{
    for (const struct json *s = list ? list->first : NULL; s; s = s->next) {
        struct pop_subscription subscription = {.group = str_of(g->name),
                                                .topic = json_get_str(s, "topic"),
                                                .client_id = str_of(who->id),
                                                .expression_type = json_get_str(s, "expressionType"),
                                                .expression = json_get_str(s, "subString"),
                                                .is_pop_consumer =
                                                    str_is(str_of(g->model.consume_type), "CONSUME_POP"),
                                                .is_repeated = is_repeated};
        if (str_starts(subscription.topic, RETRY_PREFIX) || !clients_subscription(g, subscription.topic))
            continue;
        pop_note_subscription(handlers->pops, &subscription);
        if (!who->grpc) /* A gRPC client is registered at the leader too. */
            peer_subscriptions_send(handlers->f, &subscription);
    }
}

static uint32_t subscriptions_digest(const struct client_group *g, const struct client *who)
{
    const struct client *member = clients_member(g, str_of(who->id));
    return member ? member->wishes_digest : 0;
}

/* Returns what note_reader does. */
static bool join_consumer(const struct client_handlers *handlers, const struct json *consumer,
                          bool with_subscriptions, const struct client *who, struct err *refusal)
{
    const struct front *f = handlers->f;
    struct str name = json_get_str(consumer, "groupName");
    struct client_group *g = join(f, CLIENT_CONSUMER, name, who, refusal);
    if (!g)
        return false;
    struct client_model model = read_model(consumer);
    clients_set_model(g, &model);
    const struct json *list = json_get(consumer, "subscriptionDataSet");
    uint32_t old_digest = subscriptions_digest(g, who);
    if (with_subscriptions) {
        for (const struct json *s = list ? list->first : NULL; s; s = s->next)
            subscribe(f, g, s, refusal);
        clients_subscribed(f->clients, g);
        note_wishes(f, g, who, list);
        clients_set_sticky(f->clients, g, str_of(who->id), json_get(consumer, "stickyTopics"));
        member_copies_on_heartbeat(handlers->member_copies, g, who, list);
    }
    if (subscriptions_digest(g, who) != old_digest)
        hold_on_subscribe(handlers->hold, name);
    front_want_group(f, name, !model.broadcasting);
    reader_tracker_on_group(handlers->reader_tracker, name);
    bool waits = note_readers(handlers, g, who, with_subscriptions ? list : NULL);
    if (with_subscriptions && !model.broadcasting)
        note_pop_filters(handlers, g, who, list, subscriptions_digest(g, who) == old_digest);
    return waits;
}

static void reply_joined(const struct reply_to *to)
{
    struct remoting_out out;
    reply_begin(to, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_bool(&out, "IS_SUPPORT_HEART_BEAT_V2", true);
    remoting_put_bool(&out, "IS_SUB_CHANGE", true); /* always ask for the full form next time */
    reply_out(to, &out, NULL);
}

static void on_starts_recorded(void *arg)
{
    reply_joined(arg);
    free(arg);
}

/* Whatever is sent after this answer must lie behind the starts of the client's subscriptions. */
static void reply_after_starts(const struct client_handlers *handlers, const struct request *req)
{
    struct reply_to *to = mem_new(1, sizeof *to);
    *to = req->reply;
    if (!start_tracker_wait(reader_tracker_starts(handlers->reader_tracker), on_starts_recorded, to))
        on_starts_recorded(to);
}

/* One process sends one heartbeat for all its groups. A group that is refused does not keep the others out. */
static void join_all(const struct client_handlers *handlers, const struct request *req,
                     const struct json *heartbeat, const struct client *who)
{
    const struct front *f = req->context;
    struct err refusal = {0};
    const struct json *list = json_get(heartbeat, "producerDataSet");
    for (const struct json *n = list ? list->first : NULL; n; n = n->next)
        join_producer(handlers, json_get_str(n, "groupName"), who, &refusal);
    list = json_get(heartbeat, "consumerDataSet");
    bool waits = false;
    for (const struct json *n = list ? list->first : NULL; n; n = n->next)
        waits |= join_consumer(handlers, n, !json_get_bool(heartbeat, "withoutSub", false), who, &refusal);
    f->raise(f, &(struct front_event){EVENT_HEARTBEAT, .heartbeat = {req, heartbeat}});
    clients_settle(f->clients);
    if (refusal.code != 0)
        reply_err(&req->reply, &refusal);
    else if (waits)
        reply_after_starts(handlers, req);
    else
        reply_joined(&req->reply);
}

void handle_heartbeat(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, HEARTBEAT_NODES_MAX, &doc, &err) != 0) {
        reply_err(&req->reply, &err);
        return;
    }
    const struct json *root = json_root(doc);
    struct client who;
    if (read_client(req, json_get_str(root, "clientID"), &who)) {
        who.grpc = json_get_bool(root, FIELD_GRPC, false);
        join_all(handlers, req, root, &who);
    }
    json_free(doc);
}

void handle_watch_leader(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    watchers_add(handlers->watchers, req, handlers->f->settings->broker_name);
}

void handle_unregister(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct str client_id = remoting_str(req->cmd, "clientID");
    clients_leave(handlers->f->clients, CLIENT_PRODUCER, remoting_str(req->cmd, "producerGroup"), client_id,
                  req->handle.id);
    /* This is for a member whose heartbeat has not come here. Any other is reported when its link ends. */
    member_copies_on_leave(handlers->member_copies, remoting_str(req->cmd, "consumerGroup"), client_id);
    clients_leave(handlers->f->clients, CLIENT_CONSUMER, remoting_str(req->cmd, "consumerGroup"), client_id,
                  req->handle.id);
    pops_on_unregister(handlers->pops, req);
    reply_ok(&req->reply);
}

/* A Java consumer with an SQL condition asks this at its start, and does not start after a refusal. */
void handle_check_client_config(struct request *req)
{
    const struct client_handlers *handlers = req->user;
    struct json_doc *doc;
    struct err err;
    if (json_parse(req->cmd->body, HEARTBEAT_NODES_MAX, &doc, &err) != 0) {
        reply_err(&req->reply, &err);
        return;
    }
    const struct json *subscription = json_get(json_root(doc), "subscriptionData");
    struct str type = json_get_str(subscription, "expressionType");
    struct filter *filter = NULL;
    int32_t code =
        filters_is_by_tags(type)
            ? 0
            : filters_get(handlers->filters, type, json_get_str(subscription, "subString"), &filter, &err);
    if (code == 0)
        reply_ok(&req->reply);
    else
        reply_code(&req->reply, code, "%s", err.text);
    filter_free(filter);
    json_free(doc);
}
