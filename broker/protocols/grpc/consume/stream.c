/* stream.c - turns the messages of a pop into a response of limited size, and settles the others; see stream.h. */
#include "broker/protocols/grpc/consume/stream.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/message/inflater.h"
#include "broker/protocols/grpc/consume/encoding.h"
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/core/delivery.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/state/base/hash.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"
#include "common/runtime/job_queue.h"

#define ENVELOPE_BYTES (128u << 10) /* It covers what a call holds besides one body. */

_Static_assert(ENCODING_PARTS_MAX <= GRPC_PARTS_MAX, "a response is one call of grpc_call_send_parts");

/* One response while it is written. */
struct stream {
    struct call *call;
    struct receipt common; /* What the receipts of its messages share. */
    bool is_lite;
    bool is_small;  /* stream_deliver writes it at once, or gives up beyond STREAM_SMALL_BYTES. */
    struct rd left; /* These stored messages have no item yet. */
    struct inflation *inflation; /* The first of them is partly inflated, or this is NULL. */
    struct item {
        struct str lite_topic;
        uint64_t offset;
        int32_t queue_id;
        struct buf *plain; /* It is the inflated body, or NULL. */
        enum pop_failure failure;
        bool is_written;
    } items[POP_MESSAGES_MAX];
    struct encoding_head head;
    struct str parts[ENCODING_PARTS_MAX];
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

/* Node's SDK expects a decimal CRC-32, so it gets an MD5, as unknown SDKs do. */
static enum crc_form crc_form_of(const struct session *session)
{
    int32_t sdk = session->language;
    if (sdk == LANG_JAVA || sdk == LANG_GO)
        return CRC_WITHOUT_ZEROS;
    if (sdk == LANG_CPP)
        return CRC_WITH_ZEROS;
    return sdk == LANG_DOTNET || sdk == LANG_PYTHON || sdk == LANG_RUST ? CRC_HEXADECIMAL : CRC_UNUSABLE;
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

/* Inflates a compressed body into *plain. Fails as inflater_inflate does, also for a plain body. */
static int inflate_within(struct stream *s, const struct message *m, size_t max_bytes, int64_t *work_bytes,
                          struct buf **plain)
{
    if (!(m->sys_flag & SYS_COMPRESSED))
        return m->body.len > max_bytes ? ERR_TOO_LARGE : 0;
    return inflater_inflate(s->call->gateway->inflater, m, max_bytes, work_bytes, &s->inflation, plain);
}

/* `stored` are the bytes of `m`. Returns false if that needs more work than is left, or than a small stream may do. */
static bool examine(struct stream *s, struct item *item, const struct message *m, struct str stored,
                    int64_t *work_bytes)
{
    size_t room = room_bytes(s);
    size_t tried =
        s->is_small ? MIN(room, STREAM_SMALL_BYTES - MIN(s->body_bytes, STREAM_SMALL_BYTES)) : room;
    int rc = inflate_within(s, m, tried, work_bytes, &item->plain);
    if (rc == ERR_AGAIN || (rc == ERR_TOO_LARGE && tried < room))
        return false;
    s->is_full = rc == ERR_TOO_LARGE && s->examined > 0;
    if (s->is_full)
        return true;
    size_t body_bytes = item->plain ? item->plain->len : m->body.len;
    s->examined++;
    s->body_bytes += rc == ERR_TOO_LARGE ? room : body_bytes;
    /* Whoever reads a dead-letter queue wants to see just these messages, and gets their stored bytes. */
    if (rc != 0 && !str_starts(s->common.topic, DLQ_PREFIX)) {
        item->failure = rc == ERR_TOO_LARGE ? POP_BODY_TOO_LARGE : POP_BODY_CORRUPT;
        return true;
    }
    item->is_written = true;
    s->head.bytes += body_bytes + m->properties.len;
    s->head.inflate_rcs[s->written] = m->sys_flag & SYS_COMPRESSED ? rc : 0;
    s->parts[PART_MESSAGES + 2 * s->written] = stored;
    s->parts[PART_MESSAGES + 2 * s->written++ + 1] = buf_str(item->plain);
    return true;
}

static void send_written(struct stream *s)
{
    s->has_failed = !stream_write_status(s->call, status_ok());
    if (s->has_failed)
        return;
    const Mq__ReceiveMessageRequest *request = s->call->request;
    struct str *parts = s->parts;
    parts[PART_HEAD] = (struct str){(const char *)&s->head, sizeof s->head};
    parts[PART_NAMESPACE] = str_of(request->message_queue->topic->resource_namespace);
    parts[PART_TOPIC] = str_of(request->message_queue->topic->name);
    parts[PART_BROKER] = s->common.handle.broker;
    s->head.handle = s->common.handle;
    s->head.is_lite = s->is_lite;
    s->head.crc_form = crc_form_of(s->call->session);
    s->head.bytes += s->written * (ENCODING_USUAL_BYTES + parts[PART_NAMESPACE].len + parts[PART_TOPIC].len +
                                   parts[PART_BROKER].len);
    /* The client cannot cancel in the middle of a turn, so only a memory limit ends the stream from here on. */
    s->lacks_memory = s->has_failed = !call_write_parts(s->call, encoding_write_messages, parts,
                                                        PART_MESSAGES + 2 * s->written, s->head.bytes) ||
                                      !stream_write_timestamp(s->call);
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

/* SDKs drop all messages of a stream that fails. They are given back without an attempt, unless a single message lacks
 * memory twice in a row: nothing can get smaller then, so it is retried like one that its consumer has failed. */
static void settle(struct stream *s, const struct item *item, bool fails_again)
{
    const Mq__ReceiveMessageRequest *receive = s->call->request;
    if (item->is_written && !s->has_failed && !receive->auto_renew)
        return;
    struct receipt receipt = s->common;
    receipt.lite_topic = item->lite_topic;
    encoding_point_handle(&receipt.handle, s->is_lite, item->queue_id, item->offset);
    if (item->failure != POP_NO_FAILURE) {
        struct ack_request request = receipt_request(&receipt, ACK_DEAD_LETTER);
        request.failure = item->failure;
        operation_ack(receipt_path(s->call->session, &receipt), &request, NULL, NULL);
    } else if (!item->is_written || s->has_failed) {
        struct ack_request request = receipt_request(&receipt, ACK_CHANGE);
        request.backs_off = fails_again;
        request.suspends = !fails_again;
        request.failure = s->lacks_memory && item == s->items ? POP_OUT_OF_MEMORY : POP_NO_FAILURE;
        operation_ack(receipt_path(s->call->session, &receipt), &request, NULL, NULL);
    } else {
        renewal_add(consumer_holder(s->call->session), &receipt, s->renewed++ == 0);
    }
}

/* ---- a whole response ---- */

static void init(struct stream *s, struct call *call, const struct receipt *source, bool lite,
                 const struct bridge_result *result)
{
    *s = (struct stream){.call = call,
                         .common = *source,
                         .is_lite = lite,
                         .left = rd_of(result->messages.p, result->messages.len)};
    s->common.handle.pop_time_ms = result->pop_time_ms;
    s->common.handle.fifo = result->fifo;
}

/* Adds an item for each stored message. Returns false if the work has run out, or a small stream proves large. */
static bool add_items(struct stream *s, int64_t work_bytes)
{
    s->has_failed = s->call->session->ended || s->call->cancelled;
    struct message m;
    while (s->count < POP_MESSAGES_MAX && message_decode(s->left.p, rd_left(&s->left), false, &m) == 0) {
        struct item *item = &s->items[s->count];
        struct str stored = {(const char *)s->left.p, m.total_size};
        if (!s->is_full && !s->has_failed && !examine(s, item, &m, stored, &work_bytes))
            return false;
        item->queue_id = m.queue_id;
        item->offset = m.queue_offset;
        if (s->is_lite)
            item->lite_topic = message_property(m.properties, PROP_LITE_TOPIC);
        (void)rd_str(&s->left, m.total_size);
        s->count++;
    }
    return true;
}

static void release(struct stream *s)
{
    inflation_free(s->inflation);
    for (uint32_t i = 0; i < s->count; i++)
        buf_unref(s->items[i].plain);
}

static bool write_and_settle(struct stream *s)
{
    if (s->written > 0 && !s->has_failed)
        send_written(s);
    const struct consumer *limited = find_limited(s->call, s->common.topic);
    bool fails_again = s->lacks_memory && s->count == 1 && limited && limited->lacked_memory;
    if (s->examined > 0 && !s->call->session->ended)
        adapt_batch_size(s, s->common.topic);
    for (uint32_t i = 0; i < s->count; i++)
        settle(s, &s->items[i], fails_again);
    return s->written > 0 && !s->has_failed;
}

int stream_deliver(struct call *call, const struct receipt *source, bool lite,
                   const struct bridge_result *result)
{
    struct stream s;
    init(&s, call, source, lite, result);
    s.is_small = true;
    bool is_abandoned = call->session->ended || call->cancelled;
    int rc = ERR_TOO_LARGE;
    /* The work also counts what is read, and what is inflated before a body proves corrupt. */
    if ((is_abandoned || result->messages.len <= STREAM_SMALL_BYTES) &&
        add_items(&s, (int64_t)3 * STREAM_SMALL_BYTES))
        rc = write_and_settle(&s) ? 0 : ERR_NOT_FOUND;
    release(&s);
    return rc;
}

struct stream *stream_begin(struct call *call, const struct receipt *source, bool lite,
                            const struct bridge_result *result)
{
    struct stream *s = mem_resize(NULL, 1, sizeof *s);
    init(s, call, source, lite, result);
    return s;
}

bool stream_advance(struct stream *s)
{
    return add_items(s, JOB_STEP_BYTES);
}

size_t stream_bytes(const struct stream *s)
{
    return s->has_failed ? 0 : s->head.bytes;
}

bool stream_end(struct stream *s)
{
    bool is_delivered = write_and_settle(s);
    release(s);
    free(s);
    return is_delivered;
}
