/*
 * handle_send.c - a message comes in: codes 10, 310 (one) and 320 (batch). Follows RocketMQ's
 * SendMessageProcessor.
 *
 *   header -> checks -> topic (made first if need be) -> queue -> the stored message, in one buffer -> proposed
 *   -> applied -> queue offset and message id to the client
 *
 * The answer leaves when the entry is on the disks of a majority, and applied (docs/internals/design/replication.md),
 * unless message, topic or group ask for less: durability.h.
 */
#include <stdarg.h>
#include <stdio.h>
#include <string.h>

#include "broker/clients/client_id.h"
#include "broker/context/counters.h"
#include "broker/delay/recall.h"
#include "broker/message/unique.h"
#include "broker/produce/durability.h"
#include "broker/produce/entry.h"
#include "broker/produce/reply_address.h"
#include "broker/produce/reply_push.h"
#include "broker/produce/trace_share.h"
#include "broker/remoting/handlers.h"
#include "broker/request/gate.h"
#include "broker/retention/disk_space.h"
#include "broker/retention/retention.h"
#include "broker/service/create.h"
#include "broker/state/tables/resizes.h"
#include "broker/transaction/transactions.h"
#include "common/base/clock.h"
#include "common/base/rng.h"
#include "common/protocol/codes.h"
#include "common/protocol/send_header.h"
#include "common/protocol/unsupported.h"

#define DEFAULT_TRIES 16 /* of a message, when neither client nor group say how many */

/* Programs fill a batch up to 1 MiB, as RocketMQ's documents tell them: that are tens of thousands of small messages.
 * The answer names each, and its header must stay under 1 MiB (common/protocol/remoting.c). */
#define BATCH_MESSAGES_MAX 30000u
/* The properties that complete_properties adds take at most this much. */
#define BROKER_PROPERTIES_BYTES 288u

/* The request header of 10 and of 310/320, which has one-letter names (SendMessageRequestHeaderV2). */
enum send_field {
    F_GROUP,
    F_TOPIC,
    F_TEMPLATE,
    F_QUEUES,
    F_QUEUE,
    F_SYS,
    F_BORN,
    F_FLAG,
    F_PROPS,
    F_RECONSUME,
    F_COUNT
};
static const char *const field_names[2][F_COUNT] = {
    {"producerGroup", "topic", "defaultTopic", "defaultTopicQueueNums", "queueId", "sysFlag", "bornTimestamp",
     "flag", "properties", "reconsumeTimes"},
    {"a", "b", "c", "d", "e", "f", "g", "h", "i", "j"},
};

struct send_header {
    struct str group, topic, template_topic, properties;
    int32_t queues, queue_id, sys_flag, flag, reconsume_times;
    int64_t born_ms;
    const struct topic *found; /* the topic; set by begin() */
    bool is_dead_letter;
    char dlq_topic[TOPIC_NAME_MAX + 1]; /* then `topic` is this */
};

static int field_i32(const struct remoting_cmd *cmd, const char *name, int32_t absent, int32_t *out)
{
    int rc = remoting_i32(cmd, name, out);
    if (rc != ERR_NOT_FOUND)
        return rc;
    *out = absent;
    return 0;
}

static int read_header(const struct remoting_cmd *cmd, struct send_header *h, struct err *err)
{
    const char *const *names = field_names[send_has_long_names(cmd) ? 0 : 1];
    h->is_dead_letter = false;
    h->group = remoting_str(cmd, names[F_GROUP]);
    h->topic = remoting_str(cmd, names[F_TOPIC]);
    h->template_topic = remoting_str(cmd, names[F_TEMPLATE]);
    h->properties = remoting_str(cmd, names[F_PROPS]);
    h->born_ms = remoting_i64_or(cmd, names[F_BORN], 0);
    if (h->topic.len == 0)
        return err_set(err, ERR_INVALID, "field %s (topic) is missing", names[F_TOPIC]);
    const struct {
        enum send_field field;
        int32_t absent, *out;
    } numbers[] = {
        {F_QUEUES, 0, &h->queues}, {F_QUEUE, -1, &h->queue_id},           {F_SYS, 0, &h->sys_flag},
        {F_FLAG, 0, &h->flag},     {F_RECONSUME, 0, &h->reconsume_times},
    };
    for (size_t i = 0; i < sizeof numbers / sizeof numbers[0]; i++) {
        const char *name = names[numbers[i].field];
        if (field_i32(cmd, name, numbers[i].absent, numbers[i].out))
            return err_set(err, ERR_INVALID, "field %s is no number (topic %.*s)", name, (int)h->topic.len,
                           h->topic.p);
    }
    return 0;
}

static void refuse(const struct request *req, int32_t code, const char *fmt, ...) PRINTF_LIKE(3, 4);
static void refuse(const struct request *req, int32_t code, const char *fmt, ...)
{
    const struct front *f = req->user;
    char text[ERR_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    reply_code(&req->reply, code, "%s", text);
    if (code == RC_SERVICE_NOT_AVAILABLE)
        gate_refused(req->kept);
    metric_add(&f->counters->send_refused, 1);
}

/* True when the request was answered with a refusal. */
static bool refused(const struct request *req, const struct send_header *h)
{
    const struct front *f = req->user;
    size_t body_len = req->cmd->body.len;
    const char *why = retention_holders(f->retention, h->topic);
    if (why)
        refuse(req, RC_SERVICE_NOT_AVAILABLE,
               "service not available now: the log is full of unread messages, held by %s", why);
    else if (disk_space_is_short(f->disk_space, &why))
        refuse(req, RC_SERVICE_NOT_AVAILABLE, "service not available now: the broker's disk is full: %s",
               why);
    else if (front_is_unsendable_topic(h->topic))
        refuse(req, RC_NO_PERMISSION, "topic %.*s is for the broker's own use", (int)h->topic.len,
               h->topic.p);
    else if (body_len == 0) /* RocketMQ's clients refuse it, and its broker fails in the middle */
        refuse(req, RC_MESSAGE_ILLEGAL, "the message body length is zero");
    /* A retry was accepted once, and must still pass after the setting was lowered. */
    else if (body_len > (size_t)f->settings->max_message_bytes && !str_starts(h->topic, RETRY_PREFIX))
        refuse(req, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over maxMessageSize (%lld)", body_len,
               (long long)f->settings->max_message_bytes);
    else if (body_len > MESSAGE_BODY_MAX)
        refuse(req, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over %u", body_len, MESSAGE_BODY_MAX);
    else if (body_len > level_limits(state_level(f->state))->body_bytes)
        refuse(
            req, RC_SERVICE_NOT_AVAILABLE,
            "a body of %zu bytes needs level %u: not every broker of the group runs a version that knows it",
            body_len, LEVEL_LARGE);
    else
        return false;
    return true;
}

/* True when the request has trace records beyond their share, and was answered. */
static bool dropped_as_trace(const struct request *req, const struct send_header *h)
{
    const struct front *f = req->user;
    if (!trace_share_applies(f->settings, h->topic, h->group))
        return false;
    struct dl_node_status node;
    dl_node_status(f->node, &node);
    const char *why = trace_share_take(f->trace_share, f->settings, req->frame.len, node.waiting_bytes,
                                       loop_now_ms(f->loop));
    if (!why)
        return false;
    reply_code(&req->reply, RC_FLOW_CONTROL, "trace records are dropped: %s", why);
    metric_add(&f->counters->traces_dropped, 1);
    return true;
}

/* Whether clients shall write trace records about the next message of this topic. */
static bool is_traced(const struct front *f, const struct topic *t)
{
    return t->trace_percent < 0 ? f->settings->trace_on : (int32_t)rng_below(f->rng, 100) < t->trace_percent;
}

/* The queue to write to; -1 with the request answered. */
static int64_t choose_queue(struct request *req, const struct topic *t, int32_t asked)
{
    const struct front *f = req->user;
    uint32_t queues = topic_queues(t);
    if (asked < 0 && t->write_queues > 0)
        return (int64_t)rng_below(f->rng, t->write_queues);
    if (asked >= 0 && (uint32_t)asked < queues)
        return resize_redirect(t, (uint32_t)asked);
    refuse(req, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist (%u queues)", asked, t->name,
           queues);
    return -1;
}

/* ---- the stored message ---- */

static void put_property(struct wr *w, const char *key, struct str value)
{
    wr_bytes(w, key, strlen(key));
    wr_u8(w, 1);
    wr_bytes(w, value.p, value.len);
    wr_u8(w, 2);
}

/* The sender's properties and what the broker adds to them (SendMessageProcessor), written to `text`, which has
 * MESSAGE_PROPERTIES_MAX bytes; {NULL,0} when they are too long. */
static struct str complete_properties(const struct pending *p, struct str properties, uint8_t *text)
{
    const struct front *f = p->user;
    struct wr w = wr_of(text, MESSAGE_PROPERTIES_MAX);
    const struct {
        const char *key;
        struct str value;
    } rows[] = {
        {PROP_REGION, str_of(f->settings->region_id)},
        {PROP_TRACE_ON, p->traced ? STR("true") : STR("false")},
        {PROP_CLUSTER, str_of(f->settings->cluster_name)},
    };
    wr_bytes(&w, properties.p, properties.len);
    if (properties.len > 0 && properties.p[properties.len - 1] != 2)
        wr_u8(&w, 2); /* 4.9 clients leave the last separator out */
    for (size_t i = 0; i < sizeof rows / sizeof rows[0]; i++) {
        if (message_property(properties, rows[i].key).len == 0)
            put_property(&w, rows[i].key, rows[i].value);
    }
    if (message_property(properties, PROP_UNIQ_KEY).len == 0) {
        char name[UNIQUE_CHARS + 1];
        unique_next(f->unique, name);
        put_property(&w, PROP_UNIQ_KEY, str_of(name));
    }
    return w.full ? (struct str){NULL, 0} : (struct str){(const char *)text, (size_t)(w.p - text)};
}

/* Returns the topic that a retry was first sent to, written to `name` if need be. Clients cut their namespace off
 * RETRY_TOPIC; the group's name still begins with it. */
static struct str retried_topic(const struct front *f, struct str properties, struct str group,
                                char name[TOPIC_NAME_MAX + 1])
{
    struct str topic = message_property(properties, PROP_RETRY_TOPIC);
    const char *separator = memchr(group.p, '%', group.len);
    size_t prefix_len = separator ? (size_t)(separator - group.p) + 1 : 0;
    if (prefix_len == 0 || topic.len == 0 || prefix_len + topic.len > TOPIC_NAME_MAX)
        return topic;
    memcpy(name, group.p, prefix_len);
    memcpy(name + prefix_len, topic.p, topic.len);
    struct str full = {name, prefix_len + topic.len};
    return state_topic(f->state, full) ? full : topic;
}

/* A consumer that cannot give a message back by request 36 sends it to its retry topic. If it has been tried often
 * enough, it goes to the dead letters instead.
 *
 * An orderly consumer sends only messages that it has given up. They go to the dead letters whatever number of tries
 * they carry: clients of 4.9 count one less, and would get such a message again for ever. Who holds a lock on the
 * first topic's queues is an orderly consumer. An operator who gives the group a dead letter again (mqadmin dlqResend)
 * is none, and does not say how often it may be tried, as consumers do.
 *
 * False: the request was refused; or the topic of the dead letters is being made, and it starts over after that. */
static bool find_dead_letters(struct request *req, struct send_header *h)
{
    const struct front *f = req->user;
    struct str group = {h->topic.p + strlen(RETRY_PREFIX), h->topic.len - strlen(RETRY_PREFIX)};
    const struct group *g = state_group(f->state, group);
    if (!g && !front_may_use_group(f, group)) {
        refuse(req, RC_SUBSCRIPTION_GROUP_NOT_EXIST,
               "group %.*s does not exist and autoCreateSubscriptionGroup is false", (int)group.len, group.p);
        return false;
    }
    int64_t tries = g ? g->retry_max_times : DEFAULT_TRIES;
    const char *most = send_has_long_names(req->cmd) ? "maxReconsumeTimes" : "l";
    if (req->cmd->version >= SENDS_TRIES_MAX)
        tries = remoting_i64_or(req->cmd, most, tries);
    char name[TOPIC_NAME_MAX + 1];
    if (h->reconsume_times <= tries &&
        (!remoting_has(req->cmd, most) ||
         !state_locked(f->state, retried_topic(f, h->properties, group, name), group)))
        return true;
    snprintf(h->dlq_topic, sizeof h->dlq_topic, "%s%.*s", DLQ_PREFIX, (int)group.len, group.p);
    h->topic = str_of(h->dlq_topic);
    h->is_dead_letter = true;
    return front_find_topic(f, req, h->topic, (struct str){NULL, 0}, 1) != NULL;
}

/* Is the message to be stored once, though it may come twice? Not what a consumer sends to its retry topic: each retry
 * has the message id of the first delivery, and would be taken for a repetition. */
static int32_t sys_flag_of(const struct request *req, const struct send_header *h, const struct topic *t)
{
    int32_t flag = h->sys_flag & ~SYS_TRANSACTION;
    if (t->once) /* its senders do not say whether they repeat */
        flag |= MESSAGE_ONCE | MESSAGE_AGAIN;
    if (req->repeated || req->cmd->flag & REMOTING_AGAIN)
        flag |= MESSAGE_AGAIN;
    bool from_consumer = h->reconsume_times > 0 || str_starts(h->topic, RETRY_PREFIX);
    return from_consumer || !(flag & MESSAGE_ONCE) ? flag & ~(MESSAGE_ONCE | MESSAGE_AGAIN) : flag;
}

/* Everything up to the queue; false when the request was answered or taken over. Body and properties are left to the
 * caller. */
static bool begin(struct request *req, struct send_header *h, struct message *m)
{
    const struct front *f = req->user;
    struct err err;
    if (read_header(req->cmd, h, &err)) {
        reply_err(&req->reply, &err);
        return false;
    }
    if (refused(req, h) || dropped_as_trace(req, h))
        return false;
    if (str_starts(h->topic, RETRY_PREFIX) && topic_name_ok(h->topic) && !find_dead_letters(req, h))
        return false;
    const struct topic *t = front_find_topic(f, req, h->topic, h->template_topic, h->queues);
    if (!t)
        return false;
    if (!((uint32_t)f->settings->broker_permission & t->perm & 2u)) {
        refuse(req, RC_NO_PERMISSION, "topic %s is not writable on broker %s%s", t->name,
               f->settings->broker_name, f->settings->broker_permission & 2 ? "" : REMARK_READ_ONLY);
        return false;
    }
    int64_t queue = choose_queue(req, t, h->is_dead_letter ? 0 : h->queue_id);
    if (queue < 0)
        return false;
    h->found = t;
    struct pending *p = req->kept;
    p->traced = is_traced(f, t);
    *m = (struct message){.queue_id = (int32_t)queue,
                          .flag = h->flag,
                          .sys_flag = sys_flag_of(req, h, t),
                          .reconsume_times = h->reconsume_times,
                          .born_ms = (uint64_t)h->born_ms,
                          .store_ms = clock_wall_ms(),
                          .born = addr_v4(&req->client),
                          .store = f->store_host,
                          .topic = h->topic};
    return true;
}

static void refuse_size(const struct request *req)
{
    const struct front *f = req->user;
    refuse(req, RC_MESSAGE_ILLEGAL, "topic (%u), properties (%u) or body (%lld bytes) over their limits",
           TOPIC_NAME_MAX, MESSAGE_PROPERTIES_MAX, (long long)f->settings->max_message_bytes);
}

/* Make *asked as strong as one more message wants it. False: the request was answered. */
static bool find_durability(const struct request *req, const struct send_header *h, struct str properties,
                            enum durability *asked)
{
    enum durability own = durability_asked(req->user, h->found, properties);
    if (own == DURABILITY_UNSET)
        refuse(req, RC_MESSAGE_ILLEGAL, "property " PROP_DURABILITY " " DURABILITY_RULE);
    else if (own < *asked)
        *asked = own;
    return own != DURABILITY_UNSET;
}

/* False: the request was refused, because a retry of this message could not be stored. */
static bool leaves_room_for_retries(const struct request *req, const struct send_header *h,
                                    struct str properties)
{
    if (properties.len <= NEW_PROPERTIES_MAX || h->is_dead_letter || str_starts(h->topic, RETRY_PREFIX))
        return true;
    /* A send that starts over after a change of leader already has what the broker adds. */
    if (properties.len <= NEW_PROPERTIES_MAX + BROKER_PROPERTIES_BYTES &&
        message_property(properties, PROP_CLUSTER).len > 0)
        return true;
    refuse(req, RC_MESSAGE_ILLEGAL, "properties of %zu bytes are over %u, which leaves room for retries",
           properties.len, NEW_PROPERTIES_MAX);
    return false;
}

/* False: a property asks for a feature that we lack, and the request was answered. */
static bool is_supported(const struct request *req, const struct send_header *h, struct str properties)
{
    const char *why = h->is_dead_letter ? NULL : unsupported_property(h->topic, properties);
    if (why)
        refuse(req, RC_MESSAGE_ILLEGAL, "%s", why);
    return !why;
}

/* ---- the answer ---- */

/* The ids of all messages, separated by commas. */
static void write_ids(const struct front *f, struct str messages, dl_pos_t position, struct bld *out)
{
    for (uint32_t at = 0; at < messages.len; at += get_be32((const uint8_t *)messages.p + at)) {
        char id[MESSAGE_ID_CHARS + 1];
        message_id_format(&f->store_host, position + at, id);
        if (at > 0)
            bld_bytes(out, ",", 1);
        bld_bytes(out, id, MESSAGE_ID_CHARS);
    }
}

static void answer(struct pending *p, const struct dl_entry *e, const struct state_result *r)
{
    const struct front *f = p->user;
    struct str messages = entry_messages(e->kind, dl_entry_body(e), dl_entry_body_len(e));
    char one_id[MESSAGE_ID_CHARS + 1], handle[RECALL_HANDLE_MAX];
    struct str ids = {one_id, MESSAGE_ID_CHARS};
    struct buf *many_ids = NULL;
    struct message first;
    ENSURE(message_decode((const uint8_t *)messages.p, messages.len, false, &first) == 0);
    bool one = first.total_size == messages.len;
    if (one) {
        message_id_format(&f->store_host, r->position, one_id);
    } else {
        struct bld text = bld_of(BATCH_MESSAGES_MAX * (MESSAGE_ID_CHARS + 1));
        write_ids(f, messages, r->position, &text);
        many_ids = bld_take(&text);
        ids = (struct str){(const char *)many_ids->data, many_ids->len};
    }
    struct remoting_out out;
    reply_begin(&p->reply, &out, RC_SUCCESS, (struct str){NULL, 0});
    remoting_put_str(&out, "msgId", ids);
    first.queue_id = (int32_t)r->queue_id;
    if (!command_is_messages(e->kind))
        (void)unpark_message(&first);                   /* clients want the queue that they asked for */
    if (e->kind == CMD_MESSAGE_LATER && !r->repeated) { /* when the first one is due is not known here */
        struct recall_handle h = {
            .topic = first.topic,
            .broker = str_of(f->settings->broker_name),
            .id = message_property(first.properties, PROP_UNIQ_KEY),
            .row = {.due_ms = entry_due_ms(dl_entry_body(e)), .position = r->position},
        };
        recall_handle_write(&h, handle);
        remoting_put_str(&out, "recallHandle", str_of(handle));
    }
    remoting_put_i64(&out, "queueId", first.queue_id);
    remoting_put_i64(&out, "queueOffset", (int64_t)r->queue_offset);
    if (one)
        remoting_put_str(&out, "transactionId", message_property(first.properties, PROP_UNIQ_KEY));
    remoting_put_str(&out, PROP_REGION, str_of(f->settings->region_id));
    remoting_put_bool(&out, PROP_TRACE_ON, p->traced);
    if (r->repeated)
        remoting_put_bool(&out, FIELD_REPEATED, true);
    remoting_put_str(&out, FIELD_DURABILITY, str_of(durability_name(durability_reached(p, e->kind))));
    reply_out(&p->reply, &out, NULL);
    buf_unref(many_ids);
}

/* Counts the outcome of a send. False: it was not stored, and the client has been told why. */
static bool was_stored(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    const struct front *f = p->user;
    if (err) {
        metric_add(&f->counters->send_refused, 1);
        gate_reply_failed(&p->reply, err);
    } else if (r->code != 0) {
        metric_add(&f->counters->send_refused, 1);
        reply_code(&p->reply, r->code, "%s", r->remark);
    } else {
        metric_add(&f->counters->sends, r->message_count);
        metric_add(&f->counters->acknowledged[durability_reached(p, e->kind)], r->message_count);
        metric_add(&f->counters->send_bytes, dl_entry_body_len(e));
        metric_hist_add(&f->counters->send_latency, clock_mono_us() - p->began_us);
    }
    return err == 0 && r->code == 0;
}

static void on_sent(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    if (was_stored(p, err, e, r))
        answer(p, e, r);
}

/* ---- one message ---- */

/* The request for a message that was not stored, made from its log entry. What the broker added to its properties is
 * not added a second time. Its topic was there, so no template is named: a topic deleted since is not made again. */
static struct buf *ask_again(const struct pending *p)
{
    struct str messages =
        entry_messages(p->entry_kind, p->entry->data + DL_RECORD_HEAD, p->entry->len - DL_RECORD_HEAD);
    struct message m;
    struct remoting_out out;
    struct buf *frame;
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    ENSURE(message_decode((const uint8_t *)messages.p, messages.len, false, &m) == 0);
    if (!command_is_messages(p->entry_kind))
        (void)unpark_message(&m);           /* it is parked anew, by the properties it came with */
    if (p->entry_kind == CMD_MESSAGE_LATER) /* else it would pass for a timer that was delivered */
        m.properties = properties_with(m.properties, (const char *[]){PROP_TIMER_OUT, NULL}, STR(""), text);
    remoting_request(&out, p->reply.form, SEND_MESSAGE_V2, p->reply.opaque, p->reply.oneway);
    out.flag |= (int32_t)(p->chain << REMOTING_CHAIN_SHIFT);
    const char *const *names = field_names[1];
    remoting_put_str(&out, names[F_GROUP], message_property(m.properties, PROP_PRODUCER_GROUP));
    remoting_put_str(&out, names[F_TOPIC], m.topic);
    remoting_put_i64(&out, names[F_QUEUE], m.queue_id);
    remoting_put_i64(&out, names[F_SYS], m.sys_flag);
    remoting_put_i64(&out, names[F_BORN], (int64_t)m.born_ms);
    remoting_put_i64(&out, names[F_FLAG], m.flag);
    remoting_put_str(&out, names[F_PROPS], m.properties);
    remoting_put_i64(&out, names[F_RECONSUME], m.reconsume_times);
    ENSURE(remoting_encode(&out, m.body.p, m.body.len, &frame) == 0);
    return frame;
}

/* It goes to the dead letters at once. Its consumer wanted it back after a pause; whoever sends the dead letter again,
 * with all its properties, does not. RocketMQ writes -1, too. */
static struct str properties_buried(struct str properties, uint8_t *text)
{
    static const char *const drop[] = {PROP_DELAY, NULL};
    return properties.p ? properties_with(properties, drop, STR(PROP_DELAY "\1-1\2"), text) : properties;
}

/* The first level at which all members know such messages. The first programs of level 2 know no transactions. */
static uint32_t level_for(const struct send_header *h, const struct delay *delay)
{
    return is_half(h->properties, h->reconsume_times) ? LEVEL_REPEATS
           : delay->due_ms > 0                        ? LEVEL_AGENDA
                                                      : LEVEL_FIRST;
}

/* When the message is to be delivered. False: the request was answered. */
static bool find_delay(struct request *req, const struct send_header *h, struct delay *delay)
{
    const struct front *f = req->user;
    struct err err;
    int rc = delay_read(f->delays, f->settings->timer_max_s, h->properties, clock_wall_ms(), delay, &err);
    if (rc)
        refuse(req, RC_MESSAGE_ILLEGAL, "%s", err.text);
    else if (is_half(h->properties, h->reconsume_times) && h->group.len > GROUP_NAME_MAX)
        refuse(req, RC_MESSAGE_ILLEGAL, "the producer group of a transaction: %s", GROUP_NAME_RULE);
    else if (state_level(f->state) < level_for(h, delay))
        refuse(req, RC_SERVICE_NOT_AVAILABLE,
               "delayed and transaction messages: not every broker of the group runs a version that knows "
               "them, or one has not been heard yet");
    else
        return true;
    return false;
}

static void send_one(struct request *req)
{
    const struct front *f = req->user;
    struct send_header h;
    struct message m;
    uint8_t properties[MESSAGE_PROPERTIES_MAX], buried[MESSAGE_PROPERTIES_MAX], bound[MESSAGE_PROPERTIES_MAX];
    if (!begin(req, &h, &m))
        return;
    h.properties = reply_address_bind(f, req->cmd, h.properties, bound);
    struct delay delay;
    enum durability asked = DURABILITY_ASYNC;
    if (!is_supported(req, &h, h.properties) || !leaves_room_for_retries(req, &h, h.properties) ||
        !find_delay(req, &h, &delay) || !find_durability(req, &h, h.properties, &asked))
        return;
    m.body = req->cmd->body;
    m.properties = complete_properties(req->kept, h.properties, properties);
    if (h.is_dead_letter)
        m.properties = properties_buried(m.properties, buried);
    uint32_t kind = h.is_dead_letter || !m.properties.p        ? CMD_MESSAGES
                    : is_half(h.properties, h.reconsume_times) ? CMD_HALF_PUT
                    : delay.due_ms > 0                         ? CMD_MESSAGE_LATER
                                                               : CMD_MESSAGES;
    struct buf *b = kind == CMD_HALF_PUT        ? entry_of_half(f, &m, h.group)
                    : kind == CMD_MESSAGE_LATER ? entry_of_delayed(f, &m, &delay)
                                                : entry_of_message(&m);
    /* The entry does not say how often it may be tried; ask_again() would need that. */
    bool is_retry = h.is_dead_letter || str_starts(h.topic, RETRY_PREFIX);
    if (kind == CMD_MESSAGES && !is_retry) /* all others are strict */
        kind = durability_prepare(req->kept, asked);
    if (!b)
        refuse_size(req);
    else if (is_retry)
        gate_propose(req, kind, b, on_sent);
    else
        gate_propose_message(req, kind, b, on_sent, ask_again);
}

/* ---- a batch: one entry, all messages in one queue, consecutive offsets ---- */

/* Look at all elements; false when the request was answered: the body is malformed, or one asks for what cannot be. */
static bool batch_is_good(struct request *req, const struct send_header *h, enum durability *asked)
{
    struct rd left = rd_of(req->cmd->body.p, req->cmd->body.len);
    for (uint32_t count = 1; rd_left(&left) > 0; count++) {
        struct message part = {0};
        if (message_batch_next(&left, &part) || count > BATCH_MESSAGES_MAX) {
            refuse(req, RC_MESSAGE_ILLEGAL, "batch body is malformed or has over %u messages (at message %u)",
                   BATCH_MESSAGES_MAX, count);
            return false;
        }
        const struct front *f = req->user;
        struct delay delay;
        if (delay_read(f->delays, f->settings->timer_max_s, part.properties, clock_wall_ms(), &delay, NULL) !=
                0 ||
            delay.due_ms > 0 || is_half(part.properties, 0)) {
            refuse(req, RC_MESSAGE_ILLEGAL, "delayed and transaction messages cannot be sent in a batch");
            return false;
        }
        if (!is_supported(req, h, part.properties) || !leaves_room_for_retries(req, h, part.properties) ||
            !find_durability(req, h, part.properties, asked))
            return false;
        if (part.body.len == 0) {
            refuse(req, RC_MESSAGE_ILLEGAL, "the message body length is zero (message %u of the batch)",
                   count);
            return false;
        }
    }
    return true;
}

/* Append the batch's messages to `out`; false when one is over a limit. `m` has what they share. */
static bool encode_batch(struct request *req, struct message *m, struct bld *out)
{
    struct rd left = rd_of(req->cmd->body.p, req->cmd->body.len);
    while (rd_left(&left) > 0) {
        struct message part = {0};
        uint8_t properties[MESSAGE_PROPERTIES_MAX];
        ENSURE(message_batch_next(&left, &part) == 0);
        m->flag = part.flag;
        m->body = part.body;
        m->properties = complete_properties(req->kept, part.properties, properties);
        size_t size = m->properties.p ? message_size(m) : 0;
        uint8_t *room = size > 0 ? bld_room(out, size) : NULL;
        if (!room)
            return false;
        message_encode(m, room);
    }
    return true;
}

static void send_batch(struct request *req)
{
    struct send_header h;
    struct message m;
    if (!begin(req, &h, &m))
        return;
    if (str_starts(h.topic, RETRY_PREFIX)) {
        refuse(req, RC_MESSAGE_ILLEGAL, "a batch to a retry topic is not allowed");
        return;
    }
    enum durability asked = DURABILITY_ASYNC;
    if (!batch_is_good(req, &h, &asked))
        return;
    const struct front *f = req->user;
    struct bld out = bld_of(level_limits(state_level(f->state))->record_bytes);
    memset(bld_room(&out, DL_RECORD_HEAD), 0, DL_RECORD_HEAD);
    if (encode_batch(req, &m, &out)) {
        gate_propose(req, durability_prepare(req->kept, asked), bld_take(&out), on_sent);
    } else {
        refuse_size(req);
        bld_drop(&out);
    }
}

void handle_send(struct request *req)
{
    if (send_is_batch(req->cmd))
        send_batch(req);
    else
        send_one(req);
}

/* ---- the reply of request-reply: stored like any message, and then pushed to the requester ---- */

static void on_reply_stored(struct pending *p, int err, const struct dl_entry *e,
                            const struct state_result *r)
{
    if (!was_stored(p, err, e, r))
        return;
    struct message m;
    struct remoting_cmd cmd = {0};
    struct send_header h;
    struct err why;
    ENSURE(message_decode(dl_entry_body(e), dl_entry_body_len(e), false, &m) == 0);
    ENSURE(remoting_decode(p->frame->data, p->frame->len, &cmd, &why) == 0);
    ENSURE(read_header(&cmd, &h, &why) == 0);
    reply_push(p->user, &p->reply, h.group, &m, r);
    remoting_release(&cmd);
}

/* False: the request was refused. */
static bool is_deliverable_reply(struct request *req, const struct send_header *h)
{
    char requester[CLIENT_ID_MAX + 1];
    struct delay delay;
    if (!leaves_room_for_retries(req, h, h->properties) || !find_delay(req, h, &delay))
        return false;
    if (!client_id_shorten(reply_address_client(h->properties), requester))
        refuse(req, RC_SYSTEM_ERROR, "a reply needs a client id in the property " PROP_REPLY_TO_CLIENT);
    else if (send_is_batch(req->cmd) || delay.due_ms > 0 || is_half(h->properties, 0) || h->is_dead_letter ||
             str_starts(h->topic, RETRY_PREFIX))
        refuse(req, RC_MESSAGE_ILLEGAL,
               "a reply cannot be a batch, a retry, delayed or part of a transaction");
    else
        return true;
    return false;
}

void handle_send_reply(struct request *req)
{
    struct send_header h;
    struct message m;
    uint8_t properties[MESSAGE_PROPERTIES_MAX];
    if (!begin(req, &h, &m) || !is_deliverable_reply(req, &h))
        return;
    m.body = req->cmd->body;
    m.properties = complete_properties(req->kept, h.properties, properties);
    struct buf *entry = entry_of_message(&m);
    if (entry)
        gate_propose(req, CMD_MESSAGES, entry, on_reply_stored);
    else
        refuse_size(req);
}
