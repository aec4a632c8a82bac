/*
 * producer.c - what a program does with a producer, on its own threads: wait for room, copy, compress, give an id, and
 * hand the message over to the client's thread (sending.c).
 *
 * A send holds its room from before that until its callback has returned; what that callback sends has
 * the room before anybody else. A one-way send holds it until the kernel has its frame: nothing else would
 * hold back a program that sends faster than the broker reads.
 */
#include <stdio.h>
#include <stdlib.h>

#include "client/base/handover.h"
#include "client/base/sized.h"
#include "client/inbound/checks.h"
#include "client/inbound/replies.h"
#include "client/message/message.h"
#include "client/producer/batching.h"
#include "client/producer/sending.h"
#include "client/route/groups.h"
#include "client/state/soon.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/rng.h"
#include "common/base/thread.h"
#include "common/protocol/codes.h"
#include "common/protocol/compress.h"
#include "common/protocol/send_header.h"

#define UNIQ_PROPERTY_BYTES (sizeof(PROP_UNIQ_KEY) + UNIQ_CHARS + 1)

/* ---- room ---- */

/* Wait for room for one more send, or LMQ_BUSY. When nothing is in flight there is always room, however large the
 * message is. On the client's thread this is called by a callback, whose own send is over. */
lmq_status producer_take_room(struct lmq_producer *p, const struct sending *s, lmq_error *error)
{
    const struct lmq_options *o = &p->client->options;
    bool in_callback = client_on_loop(p->client), may_wait = !in_callback;
    pthread_mutex_lock(&p->mutex);
    if (in_callback)
        sending_give_back(p);
    while (p->counters.in_flight >= o->in_flight_messages ||
           (p->counters.in_flight > 0 && p->counters.in_flight_bytes + s->bytes > o->in_flight_bytes)) {
        if (!may_wait) {
            uint32_t n = p->counters.in_flight;
            pthread_mutex_unlock(&p->mutex);
            return client_fail(error, LMQ_BUSY,
                               "%u sends are in flight: maxInFlightMessages or maxInFlightBytes is reached",
                               n);
        }
        may_wait = thread_wait(&p->room, &p->mutex, s->deadline_ms);
    }
    p->counters.in_flight++;
    p->counters.in_flight_bytes += s->bytes;
    pthread_mutex_unlock(&p->mutex);
    return LMQ_OK;
}

/* ---- making a send ---- */

/* LedgerMQ's brokers keep room for what a retry adds, and RocketMQ's do not. Each can speak for itself, unless the
 * message may be spooled: then its sender would never hear of the refusal. */
static uint32_t properties_max(const struct lmq_producer *p)
{
    return p->client->spooler ? NEW_PROPERTIES_MAX : PROPERTIES_MAX;
}

static void make_id(struct lmq_producer *p, char id[UNIQ_CHARS + 1])
{
    pthread_mutex_lock(&p->mutex);
    uniq_make(&p->uniq, clock_wall_ms(), id);
    pthread_mutex_unlock(&p->mutex);
    id[UNIQ_CHARS] = '\0';
}

static void put_id(struct wr *w, const char *id)
{
    wr_bytes(w, PROP_UNIQ_KEY "\1", sizeof(PROP_UNIQ_KEY));
    wr_bytes(w, id, UNIQ_CHARS);
    wr_u8(w, 2);
}

/* Topic with NUL, properties and body behind each other in one piece of memory. */
static struct sending *sending_new(struct lmq_producer *p, const lmq_message *m, struct str properties,
                                   bool with_id, struct str body)
{
    size_t topic_len = strlen(m->topic),
           room = topic_len + 1 + properties.len + UNIQ_PROPERTY_BYTES + body.len;
    struct sending *s = mem_resize(NULL, 1, sizeof *s + room);
    *s = (struct sending){.producer = p};
    struct wr w = wr_of(s->tail, room);
    s->fields.group = str_of(p->group);
    s->fields.topic = (struct str){(const char *)w.p, topic_len};
    wr_bytes(&w, m->topic, topic_len + 1);
    s->fields.properties.p = (const char *)w.p;
    wr_bytes(&w, properties.p, properties.len);
    if (with_id)
        put_id(&w, s->id);
    s->fields.properties.len = (size_t)((const char *)w.p - s->fields.properties.p);
    s->body = (struct str){(const char *)w.p, body.len};
    wr_bytes(&w, body.p, body.len);
    ENSURE(!w.full);
    if (with_id) {
        make_id(p, s->id);
        memcpy((char *)(uintptr_t)s->fields.properties.p + properties.len + sizeof(PROP_UNIQ_KEY), s->id,
               UNIQ_CHARS);
    } else { /* the program has its own */
        (void)str_copy(message_property(properties, PROP_UNIQ_KEY), s->id, sizeof s->id);
    }
    s->fields.flag = m->flag;
    s->fields.reply = m->is_reply;
    s->fields.born_ms = clock_wall_ms();
    s->fields.sys_flag = MESSAGE_ONCE;
    s->timeout_ms = m->timeout_ms > 0 ? m->timeout_ms : p->client->options.send_timeout_ms;
    s->deadline_ms = clock_mono_ms() + s->timeout_ms;
    s->bytes = room;
    s->pinned = !m->received && m->queue_id >= 0;
    if (s->pinned) {
        snprintf(s->broker, sizeof s->broker, "%s", m->broker);
        s->fields.queue_id = m->queue_id;
    }
    const char *key = lmq_message_sharding_key(m);
    s->by_key = key[0] != '\0';
    s->hash = java_hash(str_of(key));
    s->delayed = p->client->traces && message_is_delayed(m);
    s->selector = m->selector;
    s->selector_arg = m->selector_arg;
    return s;
}

/* A batch has one sysFlag, goes to no retry topic, and is refused as a whole, also when the broker has no room for its
 * own properties in one message. An id that the program has chosen may be meant to repeat an earlier message, which the
 * broker would not see in a batch. */
static bool is_batchable(const lmq_message *m, int32_t sys_flag)
{
    return sys_flag == MESSAGE_ONCE && !m->is_reply && !str_starts(str_of(m->topic), RETRY_PREFIX) &&
           !message_is_delayed(m) && m->props.len <= PROPERTIES_MAX / 2 &&
           message_property(m->props, PROP_UNIQ_KEY).len == 0 &&
           message_property(m->props, PROP_PRIORITY).len == 0 &&
           message_property(m->props, PROP_HALF).len == 0;
}

static lmq_status prepare_own(struct lmq_producer *p, const lmq_message *m, struct sending **out,
                              lmq_error *error)
{
    const struct lmq_options *o = &p->client->options;
    struct str body = message_body(m);
    uint8_t *small = NULL;
    int32_t sys_flag = 0;
    if (body.len > o->max_message_bytes)
        return client_fail(error, LMQ_TOO_LARGE, "body of %zu bytes is over maxMessageSize (%u)", body.len,
                           o->max_message_bytes);
    if (body.len == 0)
        return client_fail(error, LMQ_INVALID, "a message must have a body");
    if (m->is_reply && message_is_delayed(m))
        return client_fail(error, LMQ_INVALID, "a reply cannot be delayed");
    if (m->props.len + UNIQ_PROPERTY_BYTES > properties_max(p))
        return client_fail(error, LMQ_TOO_LARGE, "properties of %zu bytes are over %u",
                           m->props.len + UNIQ_PROPERTY_BYTES, properties_max(p));
    size_t small_len;
    int32_t method = 0;
    if (body.len >= o->compress_over_bytes && o->compress_over_bytes > 0 &&
        body_deflate(o->compress_type, body.p, body.len, &small, &small_len, &method) == 0 &&
        small_len < body.len) {
        body = (struct str){(const char *)small, small_len};
        sys_flag = method;
    }
    *out = sending_new(p, m, m->props, message_property(m->props, PROP_UNIQ_KEY).len == 0, body);
    (*out)->fields.sys_flag |= m->sys_flag | sys_flag;
    (*out)->batchable = o->batch_delay_ms > 0 && is_batchable(m, (*out)->fields.sys_flag);
    free(small);
    return LMQ_OK;
}

lmq_status producer_prepare(struct lmq_producer *p, const lmq_message *message, struct sending **out,
                            lmq_error *error)
{
    lmq_message *m = message_to_send(message);
    lmq_status s = m ? prepare_own(p, m, out, error)
                     : client_fail(error, LMQ_INVALID, "no message, or a received one of more than 15 MiB");
    lmq_message_free(m);
    return s;
}

static bool names_same_queue(const lmq_message *m, const lmq_message *first)
{
    return m->queue_id >= 0 && !first->received && m->queue_id == first->queue_id &&
           strcmp(m->broker, first->broker) == 0;
}

/* A named queue goes before a sharding key, so the batch cannot take such a key to another queue. */
static bool fits_batch(const lmq_message *m, const lmq_message *first)
{
    return m && first && strcmp(m->topic, first->topic) == 0 &&
           (lmq_message_sharding_key(m)[0] == '\0' || names_same_queue(m, first)) && !m->selector &&
           !m->is_reply && !message_is_delayed(m) && message_body(m).len > 0;
}

static void add_to_batch(struct bld *body, const lmq_message *m, const char *id, uint32_t props_max)
{
    uint8_t properties[PROPERTIES_MAX];
    struct wr w = wr_of(properties, props_max);
    wr_bytes(&w, m->props.p, m->props.len);
    put_id(&w, id);
    if (w.full) {
        bld_drop(body); /* without this message the others must not go either */
        body->full = true;
        return;
    }
    batch_put(body, m->flag, (struct str){(const char *)properties, (size_t)(w.p - properties)},
              message_body(m));
}

static lmq_status prepare_batch(struct lmq_producer *p, const lmq_message *const *messages, size_t count,
                                struct sending **out, lmq_error *error)
{
    struct bld body = bld_of(p->client->options.max_message_bytes);
    if (count == 0 || count > BATCH_MAX)
        return client_fail(error, LMQ_INVALID, "a batch has 1 to %u messages", BATCH_MAX);
    char first_id[UNIQ_CHARS + 1], id[UNIQ_CHARS + 1];
    for (size_t i = 0; i < count; i++) {
        lmq_message *m = message_to_send(messages[i]);
        bool fits = fits_batch(m, messages[0]);
        make_id(p, i == 0 ? first_id : id);
        if (fits)
            add_to_batch(&body, m, i == 0 ? first_id : id, properties_max(p));
        lmq_message_free(m);
        if (!fits) {
            bld_drop(&body);
            return client_fail(error, LMQ_INVALID,
                               "message %zu of the batch has another topic, a sharding key without the first "
                               "message's queue, a selector, a delay or no body, or is a reply",
                               i);
        }
    }
    struct buf *b = bld_take(&body);
    if (!b || b->len > p->client->options.max_message_bytes) {
        buf_unref(b);
        return client_fail(error, LMQ_TOO_LARGE,
                           "batch is over maxMessageSize (%u bytes), or a message's properties over %u",
                           p->client->options.max_message_bytes, properties_max(p));
    }
    *out = sending_new(p, messages[0], (struct str){NULL, 0}, false, buf_str(b));
    memcpy((*out)->id, first_id, sizeof first_id);
    (*out)->fields.batch = true;
    buf_unref(b);
    return LMQ_OK;
}

/* ---- the door ---- */

lmq_status producer_hand_over(struct lmq_producer *p, struct sending *s, lmq_error *error)
{
    lmq_status st = producer_take_room(p, s, error);
    if (st == LMQ_OK)
        client_post(p->client, sending_begin, s);
    else
        free(s);
    return st;
}

lmq_status lmq_producer_send_async(lmq_producer *p, const lmq_message *m, lmq_send_callback callback,
                                   void *arg, lmq_error *error)
{
    struct sending *s;
    lmq_status st = producer_prepare(p, m, &s, error);
    if (st != LMQ_OK)
        return st;
    s->callback = callback;
    s->arg = arg;
    return producer_hand_over(p, s, error);
}

lmq_status lmq_producer_send_oneway(lmq_producer *p, const lmq_message *m, lmq_error *error)
{
    struct sending *s;
    lmq_status st = producer_prepare(p, m, &s, error);
    if (st != LMQ_OK)
        return st;
    s->fields.oneway = true;
    return producer_hand_over(p, s, error);
}

struct outcome {
    struct waiter waiter;
    lmq_status status;
    lmq_send_result *result;
    size_t result_size;
    lmq_error *error;
};

static void on_sync(void *arg, const lmq_send_result *result, const lmq_error *error)
{
    struct outcome *o = arg;
    o->status = error ? error->status : LMQ_OK;
    if (error && o->error)
        *o->error = *error;
    if (result && o->result)
        sized_copy(o->result, o->result_size, result, sizeof *result);
    waiter_done(&o->waiter);
}

static lmq_status send_and_wait(lmq_producer *p, struct sending *s, lmq_send_result *result,
                                size_t result_size, lmq_error *error)
{
    struct outcome o = {.result = result, .result_size = result_size, .error = error};
    waiter_init(&o.waiter);
    s->awaited = true;
    s->callback = on_sync;
    s->arg = &o;
    lmq_status st = producer_hand_over(p, s, error);
    if (st != LMQ_OK)
        waiter_done(&o.waiter); /* no callback comes */
    waiter_wait(&o.waiter);
    return st != LMQ_OK ? st : o.status;
}

lmq_status lmq_producer_send_sized(lmq_producer *p, const lmq_message *m, lmq_send_result *result,
                                   size_t result_size, lmq_error *error)
{
    if (client_on_loop(p->client))
        return client_fail(error, LMQ_INVALID, "a callback must not wait for a send");
    struct sending *s;
    lmq_status st = producer_prepare(p, m, &s, error);
    return st != LMQ_OK ? st : send_and_wait(p, s, result, result_size, error);
}

lmq_status lmq_producer_send_batch_sized(lmq_producer *p, const lmq_message *const *messages, size_t count,
                                         lmq_send_result *result, size_t result_size, lmq_error *error)
{
    if (client_on_loop(p->client))
        return client_fail(error, LMQ_INVALID, "a callback must not wait for a send");
    struct sending *s = NULL;
    lmq_status st = prepare_batch(p, messages, count, &s, error);
    return st != LMQ_OK ? st : send_and_wait(p, s, result, result_size, error);
}

lmq_status lmq_producer_flush(lmq_producer *p, uint32_t timeout_ms)
{
    if (client_on_loop(p->client))
        return LMQ_INVALID;
    uint64_t end_ms = clock_mono_ms() + timeout_ms;
    client_post(p->client, batching_flush, p);
    pthread_mutex_lock(&p->mutex);
    while (p->counters.in_flight > 0 && thread_wait(&p->room, &p->mutex, end_ms))
        continue;
    bool done = p->counters.in_flight == 0;
    pthread_mutex_unlock(&p->mutex);
    return done ? LMQ_OK : LMQ_TIMEOUT;
}

void lmq_producer_count_sized(const lmq_producer *producer, lmq_producer_counters *out, size_t size)
{
    struct lmq_producer *p = (struct lmq_producer *)(uintptr_t)producer; /* for its mutex */
    pthread_mutex_lock(&p->mutex);
    sized_copy(out, size, &p->counters, sizeof p->counters);
    pthread_mutex_unlock(&p->mutex);
}

static void join_client(void *arg)
{
    struct lmq_producer *p = arg;
    TAILQ_INSERT_TAIL(&p->client->producers, p, link);
    heartbeat_soon(p->client);
}

static void leave_client(void *arg)
{
    struct lmq_producer *p = arg;
    TAILQ_REMOVE(&p->client->producers, p, link);
    unregister(p->client, p->group, NULL);
}

lmq_status lmq_producer_new(lmq_client *client, const char *group, lmq_producer **out, lmq_error *error)
{
    struct lmq_producer *p = calloc(1, sizeof *p);
    ENSURE(p);
    *out = NULL;
    p->client = client;
    if (!group || group[0] == '\0' || !str_copy(str_of(group), p->group, sizeof p->group)) {
        free(p);
        return client_fail(error, LMQ_INVALID, "a producer group has a name of 1 to %zu bytes",
                           sizeof p->group - 1);
    }
    ENSURE(pthread_mutex_init(&p->mutex, NULL) == 0);
    TAILQ_INIT(&p->batches);
    thread_cond_init(&p->room);
    uniq_init(&p->uniq, rng_entropy());
    p->turn = (uint32_t)rng_entropy(); /* so that not all clients begin with queue 0 */
    client_run(client, join_client, p);
    *out = p;
    return LMQ_OK;
}

void lmq_producer_free(lmq_producer *p)
{
    if (!p)
        return;
    if (client_on_loop(p->client) || checks_run_here(p)) {
        LOG_ERROR("a producer was not freed", "why=\"a callback cannot wait for its own end\"");
        return;
    }
    client_run(p->client, replies_close, p);
    while (lmq_producer_flush(p, p->client->options.send_timeout_ms) != LMQ_OK)
        continue; /* every send ends by its own deadline */
    client_run(p->client, leave_client, p);
    checks_stop(p);
    pthread_mutex_destroy(&p->mutex);
    pthread_cond_destroy(&p->room);
    free(p);
}
