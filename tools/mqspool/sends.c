/*
 * sends.c - see sends.h.
 *
 * A message keeps all its fields, and goes to the queue that the application chose. Four kinds pass through instead
 * (passage.h), since a late delivery would be wrong or worthless: halves of transactions, what a consumer sends to its
 * retry topic, trace records, and requests whose sender waits for a reply.
 */
#include "tools/mqspool/sends.h"

#include <inttypes.h>

#include "client/producer/foreign.h"
#include "client/route/directory.h"
#include "client/route/logical.h"
#include "client/route/route_cache.h"
#include "client/spool/spooling.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/protocol/added_properties.h"
#include "common/protocol/batch_properties.h"
#include "common/protocol/codes.h"
#include "common/protocol/compressed_batch.h"
#include "common/protocol/full_topic.h"
#include "common/protocol/send_header.h"
#include "common/protocol/unsupported.h"
#include "tools/mqspool/passage.h"
#include "tools/mqspool/seen.h"

#define TOPIC_MAX       127u
#define TOPIC_LETTERS   "%|_-0123456789abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ"
#define GROUP_MAX       255u
#define OWN_PROPERTIES  64u /* bytes of the unique key or the scope that we may add */
#define BATCH_PARTS_MAX 30000u
/* A connection is not read while it has so much without an answer. Nothing else holds back one-way sends. */
#define GUEST_SENDS_MAX 4096u
#define GUEST_SHARE     8u /* It divides connectionsMaxBytes. */
/* So long after the start, a message may be the repetition of one that our predecessor took and could not answer. */
#define AFTERMATH_MS 120000u
#define NO_OFFSET_ID "00000000000000000000000000000000"

/* A send without an answer. */
struct taken {
    struct key_waiter waiter; /* It must come first. */
    struct guest *guest;
    struct reply_to reply;
    size_t bytes;
    int32_t queue_id;
    bool keyed; /* m->seen has `digest` ... */
    bool first; /* ... and did not have it before */
    uint64_t digest, scope;
    struct buf *response; /* It is held back until the key is written. */
    char topic[TOPIC_MAX + 1];
    struct timer withhold;
    TAILQ_ENTRY(taken) link; /* in m->withheld */
};

/* ---- reading ---- */

/* The broker's rule. It cannot apply it itself, because the library sends in its own name. */
static bool names_logical_queue(const struct remoting_cmd *cmd)
{
    return remoting_bool_or(cmd, FIELD_LOGICAL, cmd->language == LANG_JAVA && cmd->version >= VERSION_5_0_0);
}

static int read_fields(const struct remoting_cmd *cmd, struct send_fields *f, struct err *err)
{
    struct send_header header;
    const char *bad = send_header_read(cmd, &header);
    *f = (struct send_fields){.group = header.group,
                              .topic = header.topic,
                              .properties = header.properties,
                              .born_ms = (uint64_t)header.born_ms,
                              .queue_id = header.queue_id,
                              .sys_flag = header.sys_flag,
                              .flag = header.flag,
                              .reconsume_times = header.reconsume_times,
                              .batch = header.is_batch,
                              .logical = names_logical_queue(cmd)};
    return bad ? err_set(err, ERR_INVALID, "field %s is no number", bad) : 0;
}

static bool is_never_spooled(const struct send_fields *f)
{
    return str_is(message_property(f->properties, PROP_HALF), "true") || str_starts(f->topic, RETRY_PREFIX) ||
           str_starts(f->topic, DLQ_PREFIX) || str_starts(f->group, TRACE_PRODUCERS) ||
           message_property(f->properties, PROP_REPLY_TO_CLIENT).len > 0;
}

static int check_message(struct str topic, struct str properties, struct str body, struct err *err)
{
    struct known_properties known;
    known_properties_read(&known, properties);
    const char *unsupported = unsupported_property(topic, &known);
    if (unsupported) /* ERR_TOO_LARGE is answered with RC_MESSAGE_ILLEGAL */
        return err_set(err, ERR_TOO_LARGE, "%s", unsupported);
    if (body.len == 0)
        return err_set(err, ERR_TOO_LARGE, "the message body length is zero");
    if (properties.len > NEW_PROPERTIES_MAX - OWN_PROPERTIES)
        return err_set(err, ERR_TOO_LARGE, "properties of %zu bytes are over %u", properties.len,
                       NEW_PROPERTIES_MAX - OWN_PROPERTIES);
    return 0;
}

static int check_batch(const struct send_fields *f, struct str batch, struct err *err)
{
    struct rd left = rd_of(batch.p, batch.len);
    struct batch_properties inherited;
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    int rc = batch_properties_read(&inherited, f->properties, batch, err);
    for (uint32_t n = 1; rc == 0 && rd_left(&left) > 0; n++) {
        struct message part;
        if (message_batch_next(&left, &part) != 0 || n > BATCH_PARTS_MAX)
            return err_set(err, ERR_TOO_LARGE,
                           "the batch is malformed or has over %u messages (at message %u)", BATCH_PARTS_MAX,
                           n);
        if (message_property(part.properties, PROP_PRIORITY).len > 0)
            return err_set(err, ERR_TOO_LARGE, UNSUPPORTED_BATCH_PRIORITY);
        if (!batch_properties_add(&inherited, &part.properties, text))
            return err_set(err, ERR_TOO_LARGE, "properties of message %u and of its batch are over %u bytes",
                           n, MESSAGE_PROPERTIES_MAX);
        rc = check_message(f->topic, part.properties, part.body, err);
    }
    return rc;
}

/* Applications keep their routes when mqspool restarts, so it may have the topic only in its cache file. */
static int check_static_queue(const struct guest *g, const struct send_fields *f, const char *topic,
                              struct err *err)
{
    const struct route *route = directory_route(g->m->client, topic);
    struct route *cached = route || f->logical ? NULL : route_cache_get(g->m->client->route_cache, topic);
    uint32_t queues = g->broker ? logical_count(route ? route : cached) : 0;
    free(cached);
    if (queues > 0 && !f->logical)
        return err_set(err, ERR_UNSUPPORTED,
                       "topic %s is static, which this client does not support: use RocketMQ's Java client 5 "
                       "or a current libledgermq",
                       topic);
    if (queues > 0 && (f->queue_id < 0 || (uint32_t)f->queue_id >= queues))
        return err_set(err, ERR_INVALID, "static topic %s has no queue %d", topic, f->queue_id);
    return 0;
}

/* What every broker would refuse is refused now. Once it is spooled, the application has been told SEND_OK. */
static int check(const struct guest *g, const struct send_fields *f, struct str body, struct err *err)
{
    const struct mqspool *m = g->m;
    char topic[TOPIC_MAX + 1];
    if (f->topic.len == 0 || !str_copy(f->topic, topic, sizeof topic) ||
        strspn(topic, TOPIC_LETTERS) != f->topic.len)
        return err_set(err, ERR_INVALID, "topic \"%.*s\": 1 to %u letters, digits and %%|_- are wanted",
                       (int)(f->topic.len < TOPIC_MAX ? f->topic.len : TOPIC_MAX),
                       f->topic.len ? f->topic.p : "", TOPIC_MAX);
    if (f->group.len > GROUP_MAX)
        return err_set(err, ERR_INVALID, "the producer group's name is over %u bytes", GROUP_MAX);
    if (f->queue_id >= (int32_t)ROUTE_QUEUES_MAX)
        return err_set(err, ERR_INVALID, "queue %d of topic %s does not exist", f->queue_id, topic);
    if (body.len > (size_t)m->settings->message_max_bytes)
        return err_set(err, ERR_TOO_LARGE, "body of %zu bytes is over maxMessageSize (%lld)", body.len,
                       (long long)m->settings->message_max_bytes);
    int rc = check_static_queue(g, f, topic, err);
    rc = rc != 0 ? rc : check_message(f->topic, f->properties, body, err);
    return rc == 0 && f->batch ? check_batch(f, body, err) : rc;
}

/* ---- repetitions ---- */

/* Of the topic and of all keys, by which a broker knows a repetition. False: a message has no key. */
static bool digest_keys(const struct send_fields *f, struct str body, uint64_t *digest)
{
    *digest = seen_digest(0, f->topic);
    struct rd left = rd_of(body.p, f->batch ? body.len : 0);
    do {
        struct str properties = f->properties, part;
        if (f->batch)
            ENSURE(batch_next(&left, &properties, &part));
        struct str key = message_property(properties, PROP_UNIQ_KEY);
        if (key.len == 0)
            return false;
        *digest = seen_digest(*digest, key);
    } while (rd_left(&left) > 0);
    return true;
}

/* A consumer sends on what it has received. The key is then that of a stored message, which we may never have seen. */
static bool was_stored_before(const struct send_fields *f, struct str body)
{
    struct str properties = f->properties, part;
    struct rd left = rd_of(body.p, f->batch ? body.len : 0);
    while (message_property(properties, PROP_CLUSTER).len == 0)
        if (rd_left(&left) == 0 || !batch_next(&left, &properties, &part))
            return false;
    return true;
}

/* The bits of sysFlag that ask a broker to store it once; none if the application means the repetition (seen.h). */
static int32_t ask_for_once(struct taken *t, const struct request *req, const struct send_fields *f,
                            struct str body)
{
    struct mqspool *m = t->guest->m;
    if (f->sys_flag & MESSAGE_ONCE) /* libledgermq, which knows best */
        return req->cmd->flag & REMOTING_AGAIN ? MESSAGE_AGAIN : 0;
    if (was_stored_before(f, body)) {
        m->counters.repeated++;
        return 0;
    }
    t->keyed = digest_keys(f, body, &t->digest);
    if (!t->keyed)
        return MESSAGE_ONCE; /* the library gives it a key, unless it is a batch */
    t->first = seen_add(m->seen, t->digest);
    t->scope = seen_take_scope(m->seen, t->digest);
    if (!t->first) {
        m->counters.repeated++;
        return 0;
    }
    /* A one-way send has no response that could wait for its key's write, and no retry. So it gets its own scope. */
    if (t->reply.oneway)
        t->scope = rng_entropy();
    /* The application may have changed the body since an attempt that failed. */
    return MESSAGE_ONCE | MESSAGE_BY_BODY |
           (loop_now_ms(m->client->loop) - m->started_ms < AFTERMATH_MS ? MESSAGE_AGAIN : 0);
}

/* It is a sum, because Go's client writes the properties in another order each time. */
static uint64_t digest_content(const struct message *m)
{
    uint64_t sum = (uint32_t)m->flag;
    for (struct str left = m->properties, name, value; props_next(&left, &name, &value);)
        if (!added_varies_between_attempts(name))
            sum += seen_digest(seen_digest(0, name), value);
    return sum;
}

/* Returns the request's properties with the scope. A digest of flags and properties follows it, because an object that
 * was changed after a failed send is no retry. MESSAGE_BY_CONTENT would not do: the replay shortens a timer's delay. */
static struct buf *properties_with_scope(const struct send_fields *f, struct str body, uint64_t scope)
{
    uint64_t content = 0;
    struct rd left = rd_of(body.p, f->batch ? body.len : 0);
    do {
        struct message m = {.flag = f->flag, .properties = f->properties};
        if (f->batch)
            ENSURE(message_batch_next(&left, &m) == 0);
        content = seen_digest(content + digest_content(&m), STR(""));
    } while (rd_left(&left) > 0);
    /* It comes first, so that it hides one that the application has copied from a received message. */
    struct bld out = bld_of(NEW_PROPERTIES_MAX);
    bld_fmt(&out, PROP_DEDUP_SCOPE "\1%016" PRIx64 "%c%016" PRIx64 "\2", scope, DEDUP_SCOPE_SEPARATOR,
            content);
    bld_str(&out, f->properties);
    ENSURE(!out.full); /* check_message has left room. */
    return bld_take(&out);
}

/* ---- the answer ---- */

static void reply_as_broker(const struct reply_to *to, const struct remoting_cmd *answer)
{
    struct remoting_out out;
    reply_begin(to, &out, answer->code, answer->remark);
    out.with_fields = true;
    out.field_count = answer->field_count;
    memcpy(out.fields, answer->fields, answer->field_count * sizeof answer->fields[0]);
    reply_out(to, &out, NULL);
}

/* Clients know no status for this, and take all others for a reason to send again or to roll back. */
static void reply_spooled(const struct reply_to *to, int32_t queue_id)
{
    struct remoting_out out;
    reply_begin(to, &out, RC_SUCCESS, STR("spooled"));
    remoting_put_str(&out, "msgId", STR(NO_OFFSET_ID));
    remoting_put_i64(&out, "queueId", queue_id);
    remoting_put_i64(&out, "queueOffset", -1);
    reply_out(to, &out, NULL);
}

static int32_t code_of(const lmq_error *error)
{
    if (error->answer != 0)
        return error->answer;
    return error->status == LMQ_NO_ROUTE ? RC_TOPIC_NOT_EXIST : RC_SYSTEM_BUSY;
}

/* While all sends together fill half of the budget, each connection gets one at a time, whose end resumes it. */
static void regulate(struct guest *g)
{
    uint64_t budget = (uint64_t)g->m->settings->conns_max_bytes;
    bool full = g->sends - g->awaiting_keys >= GUEST_SENDS_MAX || g->send_bytes >= budget / GUEST_SHARE ||
                (g->send_bytes > 0 && g->m->send_bytes >= budget / 2);
    if (full == g->paused || g->m->ending)
        return;
    g->paused = full;
    conn_pause(g->conn, full);
}

static void keep_response(void *arg, uint64_t conn_id, struct buf *head, struct buf *body)
{
    (void)conn_id;
    struct taken *t = arg;
    ENSURE(!t->response && !body);
    t->response = head;
}

/* An application that has not heard the answer may try again, unless it wanted none. */
static bool may_be_retried(const struct taken *t)
{
    return !t->guest->conn && !t->reply.oneway;
}

static void respond_and_free(struct taken *t, bool has_failed)
{
    struct guest *g = t->guest;
    struct mqspool *m = g->m;
    if (t->response)
        t->reply.send(t->reply.arg, t->reply.conn_id, t->response, NULL);
    if (t->first && (has_failed || may_be_retried(t)))
        seen_remove(m->seen, t->digest, t->scope);
    g->sends--;
    free(t);
    if (g->conn)
        regulate(g);
    else if (g->sends == 0)
        free(g);
}

static void on_key_written(struct key_waiter *waiter)
{
    struct taken *t = (struct taken *)waiter;
    t->guest->awaiting_keys--;
    respond_and_free(t, false);
}

/* With neither an answer nor an error, the message is spooled. Its key is written before the application hears of it,
 * so a kill in between duplicates a retry. In the other order, a kill would drop a deliberate second send. */
static void finish(struct taken *t, const struct remoting_cmd *answer, const lmq_error *error)
{
    struct mqspool *m = t->guest->m;
    struct reply_to later = t->reply;
    later.send = keep_response;
    later.arg = t;
    if (answer)
        reply_as_broker(&later, answer);
    else if (error)
        reply_code(&later, code_of(error), "mqspool: %s", error->text);
    else
        reply_spooled(&later, t->queue_id);
    m->counters.refused += error != NULL;
    m->counters.forwarded += answer && !error;
    t->guest->send_bytes -= t->bytes;
    m->send_bytes -= t->bytes;
    bool records_key = t->keyed && !error && !may_be_retried(t);
    if (records_key)
        key_log_append(m->key_log, t->digest);
    if (!records_key || t->reply.oneway || !key_log_await(m->key_log, t->scope, &t->waiter)) {
        respond_and_free(t, error != NULL);
        return;
    }
    t->guest->awaiting_keys++;
    regulate(t->guest);
}

static void finish_withheld(void *arg)
{
    struct taken *t = arg;
    TAILQ_REMOVE(&t->guest->m->withheld, t, link);
    timer_release(&t->withhold);
    finish(t, NULL, NULL);
}

/* While a client may be changing routes, it must not yet send a key's next message (client/spool/spool_epochs.c). */
static void on_sent(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    (void)result;
    struct taken *t = arg;
    struct mqspool *m = t->guest->m;
    const struct remoting_cmd *answer = m->producer->answer;
    if (error && !says_topic_is_full(answer))
        answer = NULL;
    uint32_t wait_ms = error || answer || m->ending ? 0 : epochs_settling_ms(m->client->spooler, t->topic);
    if (wait_ms == 0) {
        finish(t, answer, error);
        return;
    }
    TAILQ_INSERT_TAIL(&m->withheld, t, link);
    timer_init(&t->withhold, m->client->loop, finish_withheld, t);
    timer_start(&t->withhold, wait_ms);
}

void sends_end(struct mqspool *m)
{
    for (struct taken *t = TAILQ_FIRST(&m->withheld), *next; t; t = next) {
        next = TAILQ_NEXT(t, link);
        finish_withheld(t);
    }
}

void sends_take(struct request *req)
{
    struct guest *g = conn_data(req->conn);
    struct mqspool *m = g->m;
    struct send_fields f;
    struct err err;
    int rc = read_fields(req->cmd, &f, &err);
    if (rc == 0 && is_never_spooled(&f)) {
        if (g->broker)
            passage_take(g, req, 0);
        else
            reply_code(&req->reply, RC_SERVICE_NOT_AVAILABLE,
                       "mqspool: no broker of this topic is known, and such a message is not spooled");
        return;
    }
    struct str body = req->cmd->body;
    struct buf *plain = NULL;
    if (rc == 0 && f.batch &&
        compressed_batch_open(&body, &f.sys_flag, (size_t)m->settings->message_max_bytes, &plain, &err) != 0)
        rc = err.code = ERR_TOO_LARGE; /* It becomes the code of an illegal message, as in check_batch. */
    if (rc != 0 || check(g, &f, body, &err) != 0) {
        buf_unref(plain);
        reply_code(&req->reply, err_rmq_code(err.code), "mqspool: %s", err.text);
        m->counters.refused++;
        return;
    }
    struct taken *t = mem_new(1, sizeof *t);
    *t = (struct taken){.waiter = {.done = on_key_written},
                        .guest = g,
                        .reply = req->reply,
                        .bytes = req->frame.len + buf_str(plain).len,
                        .queue_id = f.queue_id};
    (void)str_copy(f.topic, t->topic, sizeof t->topic);
    f.sys_flag |= ask_for_once(t, req, &f, body);
    struct buf *scoped = t->first ? properties_with_scope(&f, body, t->scope) : NULL;
    if (scoped)
        f.properties = buf_str(scoped);
    g->sends++;
    g->send_bytes += t->bytes;
    m->send_bytes += t->bytes;
    regulate(g);
    foreign_send(m->producer, &f, body, g->broker, on_sent, t);
    buf_unref(scoped);
    buf_unref(plain);
}
