/* replies.c - matches replies with the requests that wait for them; see replies.h. */
#include "client/inbound/replies.h"

#include <stdlib.h>

#include "client/message/message.h"
#include "common/base/log.h"
#include "common/protocol/codes.h"

static lmq_status fail_closed(lmq_error *error)
{
    return client_fail(error, LMQ_CLOSED, "the producer is being freed, and waits for no more replies");
}

lmq_status replies_reserve(struct lmq_producer *p, lmq_error *error)
{
    uint32_t max = p->client->options.in_flight_messages;
    pthread_mutex_lock(&p->mutex);
    bool closing = p->closing, full = p->requests >= max;
    p->requests += !closing && !full;
    pthread_mutex_unlock(&p->mutex);
    if (closing)
        return fail_closed(error);
    if (full)
        return client_fail(error, LMQ_BUSY, "%u requests wait for replies: maxInFlightMessages is reached",
                           max);
    return LMQ_OK;
}

void replies_release(struct lmq_producer *p)
{
    pthread_mutex_lock(&p->mutex);
    p->requests--;
    pthread_mutex_unlock(&p->mutex);
}

/* Frees `r` unless its send is still in flight. */
static void end_request(struct pending_request *r, const lmq_message *reply, const lmq_error *error)
{
    HASH_DEL(r->producer->client->requests, r);
    timer_release(&r->timer);
    r->ended = true;
    replies_release(r->producer); /* first, so that the callback can make the next request */
    r->callback(r->arg, reply, error);
    if (r->stored)
        free(r);
}

static void on_deadline(void *arg)
{
    struct pending_request *r = arg;
    lmq_error error;
    client_fail(&error, LMQ_TIMEOUT, "the request is stored, but no reply came within %u ms", r->timeout_ms);
    end_request(r, NULL, &error);
}

static void cancel(struct pending_request *r)
{
    lmq_error error;
    fail_closed(&error);
    end_request(r, NULL, &error);
}

void replies_await(struct pending_request *r)
{
    struct lmq_client *c = r->producer->client;
    timer_init(&r->timer, c->loop, on_deadline, r);
    HASH_ADD_STR(c->requests, id, r);
    if (r->producer->closing) /* a callback made it just before replies_close ran */
        cancel(r);
}

/* The timer starts only now: until here the send has kept the deadline, and its error says more than ours would. */
void replies_on_sent(void *request, const lmq_send_result *result, const lmq_error *error)
{
    struct pending_request *r = request;
    (void)result;
    if (!r->ended && error)
        end_request(r, NULL, error);
    if (r->ended) { /* NOLINT(clang-analyzer-unix.Malloc): end_request frees only a request that is stored. */
        free(r);
        return;
    }
    uint64_t now_ms = loop_now_ms(r->producer->client->loop);
    r->stored = true;
    timer_start(&r->timer, r->deadline_ms > now_ms ? (uint32_t)(r->deadline_ms - now_ms) : 0);
}

/* The fields are those of RocketMQ's ReplyMessageRequestHeader. A pushed reply has no place in a log. */
static lmq_message *read_reply(const struct group *g, const struct remoting_cmd *cmd, struct str properties)
{
    struct buf *bytes = buf_new(properties.len + cmd->body.len);
    struct wr w = wr_of(bytes->data, properties.len + cmd->body.len);
    wr_bytes(&w, properties.p, properties.len);
    wr_bytes(&w, cmd->body.p, cmd->body.len);
    bytes->len = properties.len + cmd->body.len;
    struct stored s = {
        .topic = remoting_str(cmd, "topic"),
        .properties = {(const char *)bytes->data, properties.len},
        .body = {(const char *)bytes->data + properties.len, cmd->body.len},
        .queue_id = (int32_t)remoting_i64_or(cmd, "queueId", -1),
        .flag = (int32_t)remoting_i64_or(cmd, "flag", 0),
        .sys_flag = (int32_t)remoting_i64_or(cmd, "sysFlag", 0),
        .queue_offset = -1,
        .born_ms = remoting_i64_or(cmd, "bornTimestamp", 0),
        .store_ms = remoting_i64_or(cmd, "storeTimestamp", 0),
    };
    lmq_message *m = message_from_stored(bytes, &s, g->name);
    m->offset_id[0] = '\0';
    buf_unref(bytes);
    return m;
}

/* A late or repeated reply is acknowledged too, as Java's client does: its sender could do nothing better. */
void replies_take(struct group *g, const struct remoting_cmd *cmd)
{
    struct reply_to broker = line_reply_to(g->line);
    reply_ok(&broker);
    struct str properties = remoting_str(cmd, "properties"),
               id = message_property(properties, PROP_CORRELATION_ID);
    struct pending_request *r = NULL;
    if (id.len == CORRELATION_ID_CHARS)
        HASH_FIND(hh, g->client->requests, id.p, id.len, r);
    if (!r) {
        LOG_DEBUG("reply dropped", "broker=%s why=\"no request waits for it\"", g->name);
        return;
    }
    lmq_message *reply = read_reply(g, cmd, properties);
    end_request(r, reply, NULL);
    lmq_message_free(reply);
}

/* Callbacks cannot change the table under the loop: what they request is posted to this thread. */
void replies_close(void *producer)
{
    struct lmq_producer *p = producer;
    pthread_mutex_lock(&p->mutex);
    p->closing = true;
    pthread_mutex_unlock(&p->mutex);
    for (struct pending_request *r = p->client->requests, *next; r; r = next) {
        next = r->hh.next;
        if (r->producer == p)
            cancel(r);
    }
}
