/* stream.c - turns the messages of a pop into a response of limited size, and settles the others; see stream.h. */
#include "broker/protocols/grpc/consume/stream.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/core/delivery.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/state/base/hash.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/protocol/lite.h"

#define ENVELOPE_BYTES (128u << 10) /* It covers what a call holds besides one body. */

/* One response while it is written. */
struct stream {
    struct call *call;
    struct item {
        struct receipt receipt;
        enum pop_failure failure;
        bool is_written;
    } items[POP_MESSAGES_MAX];
    uint32_t count, examined, written, renewed;
    uint64_t body_bytes; /* It sums up the inflated bodies, also those that proved too large. */
    bool is_full, has_failed, lacks_memory;
};

bool stream_write_status(struct call *call, Mq__Status *status)
{
    Mq__ReceiveMessageResponse response = MQ__RECEIVE_MESSAGE_RESPONSE__INIT;
    response.content_case = MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_STATUS;
    response.status = status;
    return call_write(call, &response.base);
}

bool stream_write_timestamp(struct call *call)
{
    Mq__ReceiveMessageResponse response = MQ__RECEIVE_MESSAGE_RESPONSE__INIT;
    response.content_case = MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_DELIVERY_TIMESTAMP;
    response.delivery_timestamp = values_timestamp(&call->arena, (int64_t)clock_wall_ms());
    return call_write(call, &response.base);
}

/* ---- messages ---- */

static bool write_message(struct call *call, const struct stored *stored, const struct pop_handle *handle)
{
    const Mq__ReceiveMessageRequest *request = call->request;
    char text[POP_HANDLE_MAX];
    pop_handle_format(handle, text);
    struct arena arena = {0};
    Mq__ReceiveMessageResponse response = MQ__RECEIVE_MESSAGE_RESPONSE__INIT;
    response.content_case = MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_MESSAGE;
    response.message = delivery_convert(&arena, stored, request->message_queue->topic);
    response.message->system_properties->receipt_handle = text;
    bool written = call_write(call, &response.base);
    arena_release(&arena);
    return written;
}

static uint64_t budget_bytes(const struct stream *s)
{
    return (uint64_t)s->call->gateway->front->settings->pull_bytes_max;
}

/* Returns the largest body that may come next. */
static size_t room_bytes(const struct stream *s)
{
    uint64_t max =
        MIN(DELIVERY_BODY_MAX, (uint64_t)s->call->gateway->front->settings->conns_max_bytes - ENVELOPE_BYTES);
    if (s->examined == 0)
        return (size_t)max;
    uint64_t budget = MIN(budget_bytes(s), max);
    return (size_t)(budget - MIN(budget, s->body_bytes));
}

/* Replaces a compressed body by *plain, which the caller frees. Fails as body_inflate does, also for a plain body. */
static int inflate_within(struct stored *stored, size_t max_bytes, struct buf **plain)
{
    if (!(stored->sys_flag & SYS_COMPRESSED))
        return stored->body.len > max_bytes ? ERR_TOO_LARGE : 0;
    int rc = body_inflate(stored->sys_flag, stored->body.p, stored->body.len, max_bytes, plain);
    if (rc == 0) {
        stored->body = buf_str(*plain);
        stored->sys_flag &= ~SYS_COMPRESSED;
    }
    return rc;
}

static void write_item(struct stream *s, struct item *item, const struct stored *stored)
{
    s->has_failed = s->written == 0 && !stream_write_status(s->call, status_ok());
    if (s->has_failed)
        return;
    /* The client cannot cancel in the middle of a turn, so only a memory limit ends the stream from here on. */
    s->lacks_memory = s->has_failed = !write_message(s->call, stored, &item->receipt.handle);
    item->is_written = true;
    s->written++;
}

static void examine(struct stream *s, struct item *item, struct stored stored)
{
    struct buf *plain = NULL;
    size_t room = room_bytes(s);
    int rc = inflate_within(&stored, room, &plain);
    s->is_full = rc == ERR_TOO_LARGE && s->examined > 0;
    if (s->is_full)
        return;
    s->examined++;
    s->body_bytes += rc == ERR_TOO_LARGE ? room : stored.body.len;
    /* Whoever reads a dead-letter queue wants to see just these messages, and gets their stored bytes. */
    if (rc == 0 || str_starts(item->receipt.topic, DLQ_PREFIX))
        write_item(s, item, &stored);
    else
        item->failure = rc == ERR_TOO_LARGE ? POP_BODY_TOO_LARGE : POP_BODY_CORRUPT;
    buf_unref(plain);
}

/* ---- the next pop ---- */

static uint64_t hash_topic(struct str topic)
{
    return digest_bytes(DIGEST_SEED, topic.p, topic.len);
}

/* Returns the client's record if it limits the pops of this topic, or NULL. */
static struct consumer *find_limited(const struct call *call, struct str topic)
{
    struct consumer *c = call->session->ended ? NULL : call->session->consume;
    return c && c->batch_limit > 0 && c->limited_topic == hash_topic(topic) ? c : NULL;
}

uint32_t stream_batch_size(const struct call *call, struct str topic)
{
    const Mq__ReceiveMessageRequest *request = call->request;
    const struct consumer *limited = find_limited(call, topic);
    return MIN((uint32_t)request->batch_size, limited ? limited->batch_limit : POP_MESSAGES_MAX);
}

static void adapt_batch_size(const struct stream *s, struct str topic)
{
    struct consumer *c = find_limited(s->call, topic);
    if (s->is_full || s->lacks_memory) {
        c = consumer_of(s->call->session);
        c->limited_topic = hash_topic(topic);
        c->batch_limit = s->lacks_memory ? 1 : s->examined;
    } else if (c && 2 * s->body_bytes <= budget_bytes(s)) {
        c->batch_limit = 2 * c->batch_limit < POP_MESSAGES_MAX ? 2 * c->batch_limit : 0;
    }
    if (c)
        c->lacked_memory = s->lacks_memory;
}

/* ---- what becomes of the leases ---- */

static void send_request(const struct stream *s, const struct item *item, struct receipt_request *request,
                         const char *flag, enum pop_failure failure)
{
    remoting_put_bool(&request->out, flag, true);
    if (failure != POP_NO_FAILURE)
        remoting_put_i64(&request->out, FIELD_FAILURE, failure);
    receipt_send_for(s->call->session, &item->receipt, request, NULL, NULL);
}

/* SDKs drop all messages of a stream that fails. They are given back without an attempt, unless a single message lacks
 * memory twice in a row: nothing can get smaller then, so it is retried like one that its consumer has failed. */
static void settle(struct stream *s, const struct item *item, bool fails_again)
{
    const Mq__ReceiveMessageRequest *receive = s->call->request;
    struct receipt_request request;
    if (item->failure != POP_NO_FAILURE) {
        receipt_begin_ack(&request, &item->receipt);
        send_request(s, item, &request, FIELD_DEAD_LETTER, item->failure);
    } else if (!item->is_written || s->has_failed) {
        receipt_begin_change(&request, &item->receipt, 0);
        send_request(s, item, &request, fails_again ? FIELD_BACK_OFF : FIELD_SUSPEND,
                     s->lacks_memory && item == s->items ? POP_OUT_OF_MEMORY : POP_NO_FAILURE);
    } else if (receive->auto_renew) {
        renewal_add(consumer_holder(s->call->session), &item->receipt, s->renewed++ == 0);
    }
}

static struct receipt receipt_of(struct receipt receipt, bool lite, const struct stored *stored)
{
    receipt.handle.queue_id = lite ? 0 : (uint32_t)stored->queue_id;
    receipt.handle.offset = (uint64_t)stored->queue_offset;
    if (lite)
        receipt.lite_topic = message_property(stored->properties, PROP_LITE_TOPIC);
    return receipt;
}

bool stream_deliver(struct call *call, const struct receipt *source, bool lite,
                    const struct remoting_cmd *response)
{
    struct receipt common = *source;
    common.handle.pop_time_ms = (uint64_t)remoting_i64_or(response, "popTime", 0);
    common.handle.fifo = remoting_i64_or(response, "reviveQid", 0) == POP_FIFO_REVIVE_QID;
    struct stream s = {.call = call, .has_failed = call->session->ended || call->cancelled};
    struct rd left = rd_of(response->body.p, response->body.len);
    struct stored stored;
    struct err err;
    while (s.count < POP_MESSAGES_MAX && rd_left(&left) > 0 && stored_next(&left, &stored, &err) == 0) {
        struct item *item = &s.items[s.count++];
        item->receipt = receipt_of(common, lite, &stored);
        if (!s.is_full && !s.has_failed)
            examine(&s, item, stored);
    }
    if (s.written > 0 && !s.has_failed)
        s.lacks_memory = s.has_failed = !stream_write_timestamp(call);
    const struct consumer *limited = find_limited(call, source->topic);
    bool fails_again = s.lacks_memory && s.count == 1 && limited && limited->lacked_memory;
    if (s.examined > 0)
        adapt_batch_size(&s, source->topic);
    for (uint32_t i = 0; i < s.count; i++)
        settle(&s, &s.items[i], fails_again);
    return s.written > 0 && !s.has_failed;
}
