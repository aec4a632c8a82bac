/*
 * requester.c - what a program calls for request-reply, on its own threads.
 *
 *   requester --request (310)--> broker --pull--> consumer
 *   requester <--push (326)----- broker <--reply (325)--+
 *
 * A request is an ordinary message with three more properties. The broker finds the requester by its client id, which
 * it knows from heartbeats. replies.c matches what comes back.
 */
#include <inttypes.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/param.h>

#include "client/base/handover.h"
#include "client/inbound/replies.h"
#include "client/message/message.h"
#include "client/producer/sending.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/protocol/codes.h"

#define TOPIC_NAME_MAX 256u

/* ---- requests ---- */

static lmq_status mark_request(lmq_message *m, const struct pending_request *r)
{
    char ttl[16];
    snprintf(ttl, sizeof ttl, "%u", r->timeout_ms);
    m->timeout_ms = m->timeout_ms > 0 ? MIN(m->timeout_ms, r->timeout_ms) : r->timeout_ms;
    lmq_status s = lmq_message_set_property(m, PROP_CORRELATION_ID, r->id);
    if (s == LMQ_OK)
        s = lmq_message_set_property(m, PROP_REPLY_TO_CLIENT, r->producer->client->id);
    return s == LMQ_OK ? lmq_message_set_property(m, PROP_REQUEST_TTL, ttl) : s;
}

static lmq_status prepare_request(struct pending_request *r, const lmq_message *message, struct sending **out,
                                  lmq_error *error)
{
    lmq_message *m = message_copy_routed(message);
    if (!m)
        return client_fail(error, LMQ_INVALID, "no message, or a received one of more than 15 MiB");
    lmq_status s = mark_request(m, r);
    s = s == LMQ_OK ? producer_prepare(r->producer, m, out, error)
                    : client_fail(error, s, "the message has no room for the properties of a request");
    lmq_message_free(m);
    return s;
}

static void begin_request(void *arg)
{
    struct sending *s = arg;
    replies_await(s->arg);
    sending_begin(s);
}

/* Takes over `r` if, and only if, it returns LMQ_OK. */
static lmq_status send_request(struct pending_request *r, const lmq_message *message, lmq_error *error)
{
    struct sending *s = NULL;
    lmq_status status = prepare_request(r, message, &s, error);
    if (!s)
        return status;
    r->deadline_ms = s->deadline_ms - s->timeout_ms + r->timeout_ms;
    s->is_request = true;
    s->batchable = false;
    s->callback = replies_on_sent;
    s->arg = r;
    status = producer_take_room(r->producer, s, error);
    if (status == LMQ_OK)
        client_post(r->producer->client, begin_request, s);
    else
        free(s);
    return status;
}

lmq_status lmq_producer_request_async(lmq_producer *p, const lmq_message *message, uint32_t timeout_ms,
                                      lmq_reply_callback callback, void *arg, lmq_error *error)
{
    if (timeout_ms == 0 || !callback)
        return client_fail(error, LMQ_INVALID, "a request needs a timeout of at least 1 ms and a callback");
    if (message && message->is_reply)
        return client_fail(error, LMQ_INVALID, "a reply cannot be sent as a request");
    lmq_status s = replies_reserve(p, error);
    if (s != LMQ_OK)
        return s;
    struct pending_request *r = mem_new(1, sizeof *r);
    *r = (struct pending_request){.producer = p, .timeout_ms = timeout_ms, .callback = callback, .arg = arg};
    snprintf(r->id, sizeof r->id, "%016" PRIx64 "%016" PRIx64, rng_entropy(), rng_entropy());
    s = send_request(r, message, error);
    if (s != LMQ_OK) {
        replies_release(p);
        free(r);
    }
    return s;
}

struct awaited_reply {
    struct waiter waiter;
    lmq_message *reply;
    lmq_error error;
};

static void on_reply(void *arg, const lmq_message *reply, const lmq_error *error)
{
    struct awaited_reply *a = arg;
    a->reply = lmq_message_keep(reply);
    if (error)
        a->error = *error;
    waiter_done(&a->waiter);
}

lmq_status lmq_producer_request(lmq_producer *p, const lmq_message *message, uint32_t timeout_ms,
                                lmq_message **reply, lmq_error *error)
{
    *reply = NULL;
    if (client_on_loop(p->client))
        return client_fail(error, LMQ_INVALID, "a callback must not wait for a reply");
    struct awaited_reply a = {.reply = NULL};
    waiter_init(&a.waiter);
    if (lmq_producer_request_async(p, message, timeout_ms, on_reply, &a, &a.error) != LMQ_OK)
        waiter_done(&a.waiter); /* no callback comes */
    waiter_wait(&a.waiter);
    *reply = a.reply;
    if (!a.reply && error)
        *error = a.error;
    return a.reply ? LMQ_OK : a.error.status;
}

/* ---- replies ---- */

/* The reply goes to the broker group that had the request. The requester is connected to that one, and perhaps to no
 * other. RocketMQ gives the reply topic one queue in each group. */
static lmq_status address_reply(lmq_message *m, const lmq_message *request)
{
    static const char *const echoed[] = {PROP_CORRELATION_ID, PROP_REPLY_TO_CLIENT, PROP_REQUEST_TTL};
    m->is_reply = true;
    lmq_status s = lmq_message_set_property(m, PROP_MESSAGE_TYPE, "reply");
    for (size_t i = 0; i < sizeof echoed / sizeof echoed[0] && s == LMQ_OK; i++) {
        const char *value = lmq_message_property(request, echoed[i]);
        if (value[0] != '\0')
            s = lmq_message_set_property(m, echoed[i], value);
    }
    return s == LMQ_OK && request->broker[0] != '\0' ? lmq_message_set_queue(m, request->broker, 0) : s;
}

lmq_status lmq_message_new_reply(const lmq_message *request, const void *body, size_t body_size,
                                 lmq_message **out, lmq_error *error)
{
    static const char *const needed[] = {PROP_CORRELATION_ID, PROP_REPLY_TO_CLIENT, PROP_CLUSTER};
    *out = NULL;
    if (!request || !body || body_size == 0)
        return client_fail(error, LMQ_INVALID, "a reply needs a request and a body");
    for (size_t i = 0; i < sizeof needed / sizeof needed[0]; i++)
        if (lmq_message_property(request, needed[i])[0] == '\0')
            return client_fail(error, LMQ_INVALID,
                               "the message is not a received request: it lacks the property %s", needed[i]);
    char topic[TOPIC_NAME_MAX];
    int len =
        snprintf(topic, sizeof topic, "%s" REPLY_TOPIC_SUFFIX, lmq_message_property(request, PROP_CLUSTER));
    if (len >= (int)sizeof topic)
        return client_fail(error, LMQ_INVALID, "the request's property CLUSTER is too long for a topic name");
    lmq_message *m = lmq_message_new(topic, body, body_size);
    if (!m)
        return client_fail(error, LMQ_TOO_LARGE, "body of %zu bytes is over %u", body_size, LARGE_BODY_MAX);
    lmq_status s = address_reply(m, request);
    if (s != LMQ_OK) {
        lmq_message_free(m);
        return client_fail(error, s, "the properties of the request do not fit into a reply");
    }
    *out = m;
    return LMQ_OK;
}
