/* send.c - checks a send, builds its log entry, proposes it, and reports the result; see send.h. */
#include "broker/messaging/produce/send.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/messaging/delay/recall.h"
#include "broker/messaging/produce/dispatch.h"
#include "broker/messaging/produce/durability.h"
#include "broker/messaging/produce/entry.h"
#include "broker/messaging/produce/received.h"
#include "broker/messaging/produce/reply_address.h"
#include "broker/messaging/produce/trace_share.h"
#include "broker/messaging/transaction/recipients.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/message/unique.h"
#include "broker/pipeline/quota/throttle.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/content.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/resizes.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/retention.h"
#include "common/base/clock.h"
#include "common/base/rng.h"
#include "common/protocol/added_properties.h"
#include "common/protocol/batch_properties.h"
#include "common/protocol/compressed_batch.h"
#include "common/protocol/copies.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/lite.h"
#include "common/protocol/retirement.h"
#include "common/protocol/send_header.h"
#include "common/protocol/unsupported.h"

#define DEFAULT_TRIES 16 /* of a message, when neither client nor group say how many */
/* Programs fill a batch up to 1 MiB, as RocketMQ's documents tell them: that are tens of thousands of small messages.
 * The answer names each, and its header must stay under 1 MiB (common/protocol/remoting.c). */
#define BATCH_MESSAGES_MAX 30000u
/* The properties that complete_properties adds take at most this much. */
#define BROKER_PROPERTIES_BYTES 288u

/* Known properties that a message of a batch needs no further check for, and that do not change how it is stored. */
#define ORDINARY_PROPERTIES (1u << KNOWN_UNIQ_KEY | 1u << KNOWN_SHARDING_KEY | 1u << KNOWN_DURABILITY)

/* Room for a message's properties after each step that rewrites them. */
struct texts {
    uint8_t bound[MESSAGE_PROPERTIES_MAX], complete[MESSAGE_PROPERTIES_MAX], buried[MESSAGE_PROPERTIES_MAX];
    uint8_t cleaned[MESSAGE_PROPERTIES_MAX];
    struct batch_properties inherited;  /* A batch's messages get these, and then lie in `buried`. */
    char dlq_topic[TOPIC_NAME_MAX + 1]; /* in.topic points here for a dead letter. */
};

/* One call of send_start. */
struct send {
    struct request *req;
    const struct front *f;
    const struct sending *sending;
    struct send_request in;
    struct texts *texts;
    const struct topic *topic; /* begin() sets this and `m`. */
    struct message m;
    struct added_properties added; /* For `m` in the compact form. */
    enum durability durability;    /* the strongest class that one of the messages asks for */
    struct throttle_permit permit;
    uint32_t count; /* The number of messages. */
    bool is_dead_letter;
    /* batch_is_good sets this: the messages are stored with their own properties and one header. */
    bool is_uniform;
};

/* Returns false, as do all checks below when they have refused the request. */
PRINTF_LIKE(3, 4) static bool refuse(const struct send *s, int32_t code, const char *fmt, ...)
{
    char text[ERR_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    reply_code(&s->req->reply, code, "%s", text);
    if (code == RC_SERVICE_NOT_AVAILABLE)
        gate_refused(s->req->kept);
    metric_add(&s->f->counters->send_refused, 1);
    return false;
}

/* Each copy was accepted by itself, and one of the greatest size must pass again. */
static size_t longest_copy(struct str batch)
{
    size_t longest = 0;
    struct message part;
    for (struct rd left = rd_of(batch.p, batch.len); rd_left(&left) > 0;) {
        if (copies_next(&left, &part) != 0)
            return batch.len;
        longest = part.body.len > longest ? part.body.len : longest;
    }
    return longest;
}

static bool is_within_limits(struct send *s)
{
    size_t body_len = s->in.has_copies ? longest_copy(s->in.body) : s->in.body.len;
    const char *why =
        retention_holders(s->sending->retention, s->in.topic, &s->req->client, s->req->frame.len);
    if (why)
        return refuse(s, RC_SERVICE_NOT_AVAILABLE,
                      "service not available now: the log is full of unread messages, held by %s", why);
    if (disk_space_is_short(s->sending->disk_space, &why))
        return refuse(s, RC_SERVICE_NOT_AVAILABLE, "service not available now: the broker's disk is full: %s",
                      why);
    if (front_is_unsendable_topic(s->f, s->in.topic))
        return refuse(s, RC_NO_PERMISSION, "topic %.*s is for the broker's own use", (int)s->in.topic.len,
                      s->in.topic.p);
    if (body_len == 0) /* RocketMQ's clients refuse it, and its broker fails in the middle */
        return refuse(s, RC_MESSAGE_ILLEGAL, "the message body length is zero");
    /* A retry was accepted once, and must still pass after the setting was lowered. */
    if (body_len > (size_t)s->f->settings->max_message_bytes && !str_starts(s->in.topic, RETRY_PREFIX))
        return refuse(s, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over maxMessageSize (%lld)", body_len,
                      (long long)s->f->settings->max_message_bytes);
    if (body_len > MESSAGE_BODY_MAX)
        return refuse(s, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over %u", body_len, MESSAGE_BODY_MAX);
    if (body_len > level_limits(state_level(s->f->state))->body_bytes)
        return refuse(
            s, RC_SERVICE_NOT_AVAILABLE,
            "a body of %zu bytes needs level %u: not every broker of the group runs a version that knows it",
            body_len, LEVEL_LARGE);
    return true;
}

/* True when the request has trace records beyond their share, and was answered. */
static bool dropped_as_trace(struct send *s)
{
    if (!trace_share_applies(s->f->settings, s->in.topic, s->in.group))
        return false;
    struct dl_node_status node;
    dl_node_status(s->f->node, &node);
    const char *why = trace_share_take(s->sending->trace_share, s->f->settings, s->req->frame.len,
                                       node.waiting_bytes, loop_now_ms(s->f->loop));
    if (!why)
        return false;
    reply_code(&s->req->reply, RC_FLOW_CONTROL, "trace records are dropped: %s", why);
    metric_add(&s->f->counters->traces_dropped, 1);
    return true;
}

/* Whether clients shall write trace records about the next message of this topic. */
static bool is_traced(const struct sending *sending, const struct topic *t)
{
    return t->trace_percent < 0 ? sending->f->settings->trace_on
                                : (int32_t)rng_below(sending->rng, 100) < t->trace_percent;
}

/* A spool has accepted the message while its queue existed. A refusal would set it aside, and later ones would pass. */
static bool is_replayed_after_shrinking(const struct send *s)
{
    const struct topic *t = s->topic;
    return s->in.sys_flag & MESSAGE_AGAIN && !t->static_topic && t->write_queues > 0 &&
           (uint32_t)s->in.queue_id < t->queue_count;
}

static bool choose_queue(struct send *s, uint32_t *queue)
{
    const struct topic *t = s->topic;
    int32_t asked = s->is_dead_letter ? 0 : s->in.queue_id;
    if (asked < 0 && t->write_queues > 0)
        *queue = (uint32_t)rng_below(s->sending->rng, t->write_queues);
    else if (asked >= 0 && (uint32_t)asked < topic_queues(t))
        *queue = resize_redirect(t, (uint32_t)asked);
    else if (is_replayed_after_shrinking(s))
        *queue = resize_redirect(t, (uint32_t)asked % t->write_queues);
    else
        return !front_refuse_if_stale(s->f, s->req) &&
               refuse(s, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist (%u queues)", asked,
                      t->name, topic_queues(t));
    return true;
}

/* ---- the stored message ---- */

static inline void put_property(struct wr *w, struct str key_and_separator, struct str value)
{
    wr_bytes(w, key_and_separator.p, key_and_separator.len);
    wr_bytes(w, value.p, value.len);
    wr_u8(w, 2);
}

/* The sender's properties and what the broker adds to them (SendMessageProcessor), written to `text`, which has
 * MESSAGE_PROPERTIES_MAX bytes; {NULL,0} when they are too long. */
static struct str complete_properties(const struct sending *sending, const struct pending *p,
                                      const struct known_properties *known, uint8_t *text)
{
    const struct front *f = p->context;
    struct wr w = wr_of(text, MESSAGE_PROPERTIES_MAX);
    wr_bytes(&w, known->text.p, known->text.len);
    if (known->text.len > 0 && known->text.p[known->text.len - 1] != 2)
        wr_u8(&w, 2); /* 4.9 clients leave the last separator out */
    if (!known_has(known, KNOWN_REGION))
        put_property(&w, STR(PROP_REGION "\1"), str_of(f->settings->region_id));
    if (!known_has(known, KNOWN_TRACE_ON) && p->traced)
        put_property(&w, STR(PROP_TRACE_ON "\1"), STR("true"));
    else if (!known_has(known, KNOWN_TRACE_ON))
        put_property(&w, STR(PROP_TRACE_ON "\1"), STR("false"));
    if (!known_has(known, KNOWN_CLUSTER))
        put_property(&w, STR(PROP_CLUSTER "\1"), str_of(f->settings->cluster_name));
    if (!known_has(known, KNOWN_UNIQ_KEY)) {
        char name[UNIQUE_CHARS + 1];
        unique_next(sending->unique, name);
        put_property(&w, STR(PROP_UNIQ_KEY "\1"), str_of(name));
    }
    return w.full ? (struct str){NULL, 0} : (struct str){(const char *)text, (size_t)(w.p - text)};
}

/* Completes s->m with these properties. The size of the result is 0 if it is over a limit. */
static struct new_message build_message(struct send *s, const struct known_properties *known)
{
    const uint32_t added = 1u << KNOWN_REGION | 1u << KNOWN_TRACE_ON | 1u << KNOWN_CLUSTER;
    const uint32_t id = 1u << KNOWN_UNIQ_KEY;
    const struct pending *p = s->req->kept;
    if ((known->present & (added | id)) == id && !(s->m.sys_flag & SYS_DISPATCH) &&
        state_level(s->f->state) >= LEVEL_COMPACT) {
        s->m.properties = known->text;
        s->added = (struct added_properties){str_of(s->f->settings->region_id),
                                             str_of(s->f->settings->cluster_name), p->traced};
        size_t size = compact_size(&s->m, &s->added);
        if (size > 0)
            return (struct new_message){&s->m, &s->added, size};
    }
    s->m.properties = complete_properties(s->sending, p, known, s->texts->complete);
    return (struct new_message){&s->m, NULL, s->m.properties.p ? message_size(&s->m) : 0};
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
static bool find_dead_letters(struct send *s)
{
    struct str group = {s->in.topic.p + strlen(RETRY_PREFIX), s->in.topic.len - strlen(RETRY_PREFIX)};
    const struct group *g = state_group(s->f->state, group);
    if (internal_is_closed(internal_group(group), INTERNAL_READ))
        return refuse(s, RC_NO_PERMISSION, CLOSED_GROUP_REFUSAL, (int)group.len, group.p);
    if (!g && !front_may_use_group(s->f, group))
        return !front_refuse_if_stale(s->f, s->req) &&
               refuse(s, RC_SUBSCRIPTION_GROUP_NOT_EXIST,
                      "group %.*s does not exist and autoCreateSubscriptionGroup is false", (int)group.len,
                      group.p);
    int64_t tries = s->in.has_max_tries ? s->in.max_tries : g ? g->retry_max_times : DEFAULT_TRIES;
    char name[TOPIC_NAME_MAX + 1];
    if (s->in.reconsume_times <= tries &&
        (!s->in.from_consumer ||
         !state_locked(s->f->state, retried_topic(s->f, s->in.properties, group, name), group)))
        return true;
    snprintf(s->texts->dlq_topic, sizeof s->texts->dlq_topic, "%s%.*s", DLQ_PREFIX, (int)group.len, group.p);
    s->in.topic = str_of(s->texts->dlq_topic);
    s->is_dead_letter = true;
    return front_find_topic(s->f, s->sending->route_lookup, s->req, s->in.topic, (struct str){NULL, 0}, 1) !=
           NULL;
}

/* Is the message to be stored once, though it may come twice? Not what a consumer sends to its retry topic: each retry
 * has the message id of the first delivery, and would be taken for a repetition. */
static int32_t sys_flag_of(struct send *s)
{
    int32_t flag = s->in.sys_flag & ~(SYS_TRANSACTION | SYS_DISPATCH | MESSAGE_COPIED);
    if (s->topic->once) /* its senders do not say whether they repeat */
        flag |= MESSAGE_ONCE | MESSAGE_AGAIN | content_flags(flag, state_level(s->f->state));
    if (s->req->repeated || s->in.again)
        flag |= MESSAGE_AGAIN;
    bool from_consumer = s->in.reconsume_times > 0 || str_starts(s->in.topic, RETRY_PREFIX);
    return from_consumer || !(flag & MESSAGE_ONCE) ? flag & ~(MESSAGE_ONCE | MESSAGE_AGAIN) : flag;
}

/* Does everything up to the choice of the queue. Returns false if the request was refused or starts over. */
static bool begin(struct send *s)
{
    const struct front *f = s->f;
    const struct send_request *in = &s->in;
    if (!is_within_limits(s) || !throttle_admit(s->sending->throttle, s->req, in->topic, &s->permit) ||
        dropped_as_trace(s))
        return false;
    if (str_starts(in->topic, RETRY_PREFIX) && topic_name_ok(in->topic) && !find_dead_letters(s))
        return false;
    const struct topic *t = s->topic =
        front_find_topic(f, s->sending->route_lookup, s->req, in->topic, in->template_topic, in->queues);
    if (!t)
        return false;
    if (!((uint32_t)f->settings->broker_permission & t->perm & 2u))
        return !front_refuse_if_stale(s->f, s->req) &&
               refuse(s, RC_NO_PERMISSION, "topic %s is not writable on broker %s%s", t->name,
                      f->settings->broker_name, f->settings->broker_permission & 2 ? "" : REMARK_READ_ONLY);
    if (t->is_paused && !remoting_bool_or(s->req->cmd, FIELD_BEFORE_PAUSE, false))
        return !front_refuse_if_stale(s->f, s->req) &&
               refuse(s, RC_SYSTEM_BUSY, "topic %s" REMARK_PAUSED " a broker group is retired, not stored",
                      t->name);
    uint32_t queue = 0;
    if (!choose_queue(s, &queue))
        return false;
    struct pending *p = s->req->kept;
    p->traced = is_traced(s->sending, t);
    p->sent = in->done;
    s->m = (struct message){.queue_id = (int32_t)queue,
                            .flag = in->flag,
                            .sys_flag = sys_flag_of(s),
                            .reconsume_times = in->reconsume_times,
                            .born_ms = (uint64_t)in->born_ms,
                            .store_ms = clock_wall_ms(),
                            .born = addr_v4(&s->req->client),
                            .store = f->store_host,
                            .topic = in->topic,
                            .body = in->body};
    return true;
}

static void refuse_size(const struct send *s)
{
    refuse(s, RC_MESSAGE_ILLEGAL, "topic (%u), properties (%u) or body (%lld bytes) over their limits",
           TOPIC_NAME_MAX, MESSAGE_PROPERTIES_MAX, (long long)s->f->settings->max_message_bytes);
}

/* Raises s->durability to the class that this message asks for. */
static bool find_durability(struct send *s, const struct known_properties *properties)
{
    enum durability own = durability_asked(s->f, s->topic, properties);
    if (own == DURABILITY_UNSET)
        return refuse(s, RC_MESSAGE_ILLEGAL, "property " PROP_DURABILITY " " DURABILITY_RULE);
    if (own < s->durability)
        s->durability = own;
    return true;
}

/* False: the request was refused, because a retry of this message could not be stored. */
static bool leaves_room_for_retries(struct send *s, const struct known_properties *properties)
{
    if (properties->text.len <= NEW_PROPERTIES_MAX || s->is_dead_letter ||
        str_starts(s->in.topic, RETRY_PREFIX))
        return true;
    if (s->in.has_copies &&
        properties->text.len <= NEW_PROPERTIES_MAX + BROKER_PROPERTIES_BYTES + COPIES_PROPERTY_BYTES)
        return true;
    /* A send that starts over after a change of leader already has what the broker adds. */
    if (properties->text.len <= NEW_PROPERTIES_MAX + BROKER_PROPERTIES_BYTES &&
        known_has(properties, KNOWN_CLUSTER))
        return true;
    /* So had a received message, before it was cleaned. */
    if (!s->in.batch_next && s->in.properties.len <= NEW_PROPERTIES_MAX + BROKER_PROPERTIES_BYTES &&
        message_property(s->in.properties, PROP_CLUSTER).len > 0)
        return true;
    return refuse(s, RC_MESSAGE_ILLEGAL, "properties of %zu bytes are over %u, which leaves room for retries",
                  properties->text.len, NEW_PROPERTIES_MAX);
}

/* False: a property asks for a feature that we lack, and the request was answered. */
static bool is_supported(struct send *s, const struct known_properties *properties)
{
    const char *why = s->is_dead_letter ? NULL : unsupported_property(s->in.topic, properties);
    return !why || refuse(s, RC_MESSAGE_ILLEGAL, "%s", why);
}

/* Returns the stored message's flag for light queues, or 0. */
static int32_t dispatch_flag(const struct send *s, const struct known_properties *properties)
{
    return !s->is_dead_letter && dispatch_is_wanted(s->topic, properties) ? SYS_DISPATCH : 0;
}

/* Returns false if the message cannot go to the light queues that it names, and the request was refused. */
static bool may_dispatch(struct send *s, const struct known_properties *properties, bool is_deferred)
{
    struct err err;
    int32_t code = dispatch_check(s->f->state, s->topic, properties, is_deferred, &err);
    return code == 0 || refuse(s, code, "%s", err.text);
}

/* ---- the result ---- */

/* The first attempt of a repeated batch may have had messages of other sizes: the feature level, or whether it is
 * traced, may have changed since. Its index rows are recent, and so in memory. Returns `otherwise` if not. */
static dl_pos_t position_of_repeated(const struct front *f, const struct send_result *r, uint32_t index,
                                     dl_pos_t otherwise)
{
    struct message m;
    struct index_row row;
    uint32_t count;
    ENSURE(compact_decode_either((const uint8_t *)r->messages.p, r->messages.len, &m) == 0);
    if (state_rows(f->state, m.topic, (uint32_t)r->queue_id, r->queue_offset + index, 1, &row, &count) != 0)
        return otherwise;
    return state_client_position(f->state, row.position);
}

/* Returns the ids of all messages, separated by commas. */
static struct buf *batch_ids(const struct front *f, const struct send_result *r)
{
    char first[MESSAGE_ID_CHARS + 1];
    message_id_format(&f->store_host, r->position, first);
    first[MESSAGE_ID_CHARS] = ',';
    const uint8_t *messages = (const uint8_t *)r->messages.p;
    size_t most = MIN(r->messages.len / COMPACT_FIXED_BYTES, BATCH_MESSAGES_MAX);
    struct buf *ids = buf_new(most * (MESSAGE_ID_CHARS + 1));
    char *id = (char *)ids->data;
    for (uint32_t at = 0, index = 0; at < r->messages.len; at += get_be32(messages + at), index++) {
        ENSURE(index < most);
        dl_pos_t position = r->position + at;
        if (r->repeated)
            position = position_of_repeated(f, r, index, position);
        /* An id ends with its position, and only the digits that differ from the first are written. */
        uint32_t digits = (uint32_t)(64 - __builtin_clzll((position ^ r->position) | 1) + 3) / 4;
        memcpy(id, first, sizeof first);
        hex_put(id + MESSAGE_ID_CHARS - digits, position, digits);
        id += sizeof first;
    }
    ids->len = (uint32_t)(id - 1 - (char *)ids->data);
    return ids;
}

/* Clients want the queue that they asked for, and the handle with which they can recall a timer. */
static void describe_parked(const struct front *f, const struct dl_entry *e, const struct state_result *r,
                            struct send_result *out, char handle[RECALL_HANDLE_MAX])
{
    struct message m;
    ENSURE(message_decode((const uint8_t *)out->messages.p, out->messages.len, false, &m) == 0);
    if (unpark_message(&m))
        out->queue_id = m.queue_id;
    if (e->kind != CMD_MESSAGE_LATER || r->repeated) /* When the first one is due is not known here. */
        return;
    struct recall_handle h = {
        .topic = m.topic,
        .broker = str_of(f->settings->broker_name),
        .id = message_property(m.properties, PROP_UNIQ_KEY),
        .row = {.due_ms = entry_due_ms(dl_entry_body(e)), .position = r->position},
    };
    recall_handle_write(&h, handle);
    out->recall_handle = str_of(handle);
}

static void report(struct pending *p, const struct dl_entry *e, const struct state_result *r)
{
    const struct front *f = p->context;
    struct str messages = entry_messages(e->kind, dl_entry_body(e), dl_entry_body_len(e));
    char one_id[MESSAGE_ID_CHARS + 1], handle[RECALL_HANDLE_MAX];
    struct send_result out = {.ids = {one_id, MESSAGE_ID_CHARS},
                              .messages = messages,
                              .is_single = get_be32(messages.p) == messages.len,
                              .queue_id = (int32_t)r->queue_id,
                              .queue_offset = r->queue_offset,
                              .position = state_client_position(f->state, r->position),
                              .durability = durability_reached(p, e->kind),
                              .repeated = r->repeated,
                              .traced = p->traced};
    if (!out.is_single) {
        struct buf *ids = batch_ids(f, &out);
        out.ids = buf_str(ids);
        p->sent(p, &out);
        buf_unref(ids);
        return;
    }
    message_id_format(&f->store_host, out.position, one_id);
    if (!command_is_messages(e->kind))
        describe_parked(f, e, r, &out, handle);
    p->sent(p, &out);
}

static void on_applied(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    const struct front *f = p->context;
    if (gate_reply_if_failed(&p->reply, err, r)) {
        metric_add(&f->counters->send_refused, 1);
        return;
    }
    metric_add(&f->counters->sends, r->message_count);
    metric_add(&f->counters->acknowledged[durability_reached(p, e->kind)], r->message_count);
    metric_add(&f->counters->send_bytes, dl_entry_body_len(e));
    metric_hist_add(&f->counters->send_latency, clock_mono_us() - p->began_us);
    report(p, e, r);
}

static void charge(struct send *s)
{
    throttle_charge(&s->permit, s->req, s->count, (uint32_t)(s->in.body.len + s->in.properties.len));
}

/* Refuses the send if `entry` is NULL. Without `remake` the request's frame is kept. */
static void propose_entry(struct send *s, uint32_t kind, struct buf *entry, pending_remake_fn remake)
{
    if (!entry) {
        refuse_size(s);
        return;
    }
    charge(s);
    gate_propose_remakable(s->req, kind, entry, on_applied, remake);
}

/* ---- one message ---- */

struct send_request send_request_of_entry(const struct pending *p, uint8_t *text)
{
    uint32_t kind = p->proposal.kind;
    struct str messages = entry_messages(kind, (const uint8_t *)p->proposal.body.p, p->proposal.body.len);
    struct message m;
    ENSURE(compact_decode_either((const uint8_t *)messages.p, messages.len, &m) == 0);
    if (!command_is_messages(kind))
        (void)unpark_message(&m);  /* it is parked anew, by the properties it came with */
    if (kind == CMD_MESSAGE_LATER) /* else it would pass for a timer that was delivered */
        m.properties = properties_with(m.properties, (const char *[]){PROP_TIMER_OUT, NULL}, STR(""), text);
    return (struct send_request){.group = message_property(m.properties, PROP_PRODUCER_GROUP),
                                 .topic = m.topic,
                                 .properties = m.properties,
                                 .body = m.body,
                                 .queue_id = m.queue_id,
                                 .sys_flag = m.sys_flag,
                                 .flag = m.flag,
                                 .reconsume_times = m.reconsume_times,
                                 .born_ms = (int64_t)m.born_ms};
}

/* It goes to the dead letters at once. Its consumer wanted it back after a pause; whoever sends the dead letter again,
 * with all its properties, does not. RocketMQ writes -1, too. */
static struct str properties_buried(struct str properties, uint8_t *text)
{
    static const char *const drop[] = {PROP_DELAY, NULL};
    return properties.p ? properties_with(properties, drop, STR(PROP_DELAY "\1-1\2"), text) : properties;
}

/* Finds out when the message is to be delivered. */
static bool find_delay(struct send *s, const struct known_properties *properties, struct delay *delay)
{
    struct err err;
    bool half = is_half(properties, s->in.reconsume_times);
    *delay = (struct delay){0, 0};
    if (!half && !delay_is_named(properties))
        return true;
    if (delay_read(s->sending->delays, s->f->settings->timer_max_s, properties, s->m.store_ms, delay, &err))
        return refuse(s, RC_MESSAGE_ILLEGAL, "%s", err.text);
    if (half && s->in.group.len > GROUP_NAME_MAX)
        return refuse(s, RC_MESSAGE_ILLEGAL, "the producer group of a transaction: %s", GROUP_NAME_RULE);
    /* All members must know such messages. The first programs of level 2 know no transactions. */
    if (state_level(s->f->state) < (half ? LEVEL_REPEATS : delay->due_ms > 0 ? LEVEL_AGENDA : LEVEL_FIRST))
        return refuse(
            s, RC_SERVICE_NOT_AVAILABLE,
            "delayed and transaction messages: not every broker of the group runs a version that knows "
            "them, or one has not been heard yet");
    return true;
}

static void replace_properties(struct send *s, struct known_properties *known, struct str text)
{
    s->in.properties = text;
    known_properties_read(known, text);
}

/* A priority selects the queue, whatever the topic's type. As in RocketMQ, a message that is delayed, part of a
 * transaction or in a FIFO group loses its priority. A retry keeps the property, and its queue. */
static void apply_priority(struct send *s, struct known_properties *properties, bool waits)
{
    int64_t priority;
    if (!known_has(properties, KNOWN_PRIORITY) ||
        !str_to_i64(known_value(properties, KNOWN_PRIORITY), &priority) || priority < 0 ||
        s->is_dead_letter || str_starts(s->in.topic, RETRY_PREFIX))
        return;
    if (waits || known_has(properties, KNOWN_SHARDING_KEY))
        replace_properties(s, properties,
                           properties_with(properties->text, (const char *[]){PROP_PRIORITY, NULL}, STR(""),
                                           s->texts->buried));
    else if (s->topic->write_queues > 0)
        s->m.queue_id = (int32_t)(priority < s->topic->write_queues ? priority : s->topic->write_queues - 1);
}

/* A parked message names its logical queue, which may be on another group by the time it is delivered. */
static bool fits_static_topic(struct send *s, const struct known_properties *known, bool waits)
{
    struct pending *p = s->req->kept;
    if (known_has(known, KNOWN_PRIORITY) || message_property(known->text, PROP_LITE_TOPIC).len > 0)
        return refuse(s, RC_MESSAGE_ILLEGAL,
                      "topic %s is static: lite topics and priorities need an ordinary one", s->topic->name);
    if (waits) {
        s->m.queue_id = p->logical.queue_id;
        p->logical.first_offset = 0; /* The response has the offset in the system topic. */
    }
    return true;
}

/* Proposes a message that goes to its queue at once. */
static void propose_plain(struct send *s, const struct new_message *message, bool is_retry)
{
    struct pending *p = s->req->kept;
    uint32_t kind = is_retry ? CMD_MESSAGES : durability_prepare(p, s->durability); /* Retries are strict. */
    /* The entry does not say how often a retry may be tried; send_request_of_entry would need that. */
    pending_remake_fn remake = is_retry ? NULL : s->in.remake;
    if (message->size == 0) {
        refuse_size(s);
    } else if (p->early != EARLY_NO) {
        propose_entry(s, kind, new_message_entry(message), remake);
    } else {
        charge(s);
        gate_propose_message(s->req, kind, message, on_applied, remake);
    }
}

static void propose_dead_letter(struct send *s, const struct known_properties *known)
{
    s->m.properties = properties_buried(
        complete_properties(s->sending, s->req->kept, known, s->texts->complete), s->texts->buried);
    propose_plain(s, &(struct new_message){&s->m, NULL, s->m.properties.p ? message_size(&s->m) : 0}, true);
}

/* A received message that is sent again has its old id, and is no repetition. Its entry does not show that it was
 * received, so the request cannot be remade from it. */
static inline void clean_if_received(struct send *s, struct known_properties *known)
{
    if (!received_is_sent_again(&s->in, known))
        return;
    known_properties_read(known, received_clean(&s->in, known, s->topic, s->m.store_ms, s->texts->cleaned));
    s->m.sys_flag &= ~(MESSAGE_ONCE | MESSAGE_AGAIN);
    s->in.remake = NULL;
}

/* Not inlined, so that plain sends do not pay for it. */
__attribute__((noinline, cold)) static void rewrite_properties(struct send *s, struct known_properties *known)
{
    clean_if_received(s, known);
    struct str user = s->req->identity.user.len > 0 ? s->req->identity.user : s->in.claimed_user;
    if (known_has(known, KNOWN_REPLY_TO_CLIENT))
        replace_properties(s, known, reply_address_bind(s->f, user, known->text, s->texts->bound));
}

static void send_one(struct send *s)
{
    struct send_request *in = &s->in;
    struct message *m = &s->m;
    struct known_properties known;
    struct delay delay;
    known_properties_read(&known, in->properties);
    if (known.present & (RECEIVED_SIGNS | 1u << KNOWN_REPLY_TO_CLIENT))
        rewrite_properties(s, &known);
    if (!is_supported(s, &known) || !leaves_room_for_retries(s, &known) || !find_delay(s, &known, &delay) ||
        !find_durability(s, &known))
        return;
    bool half = is_half(&known, in->reconsume_times), waits = half || delay.due_ms > 0;
    if (s->topic->static_topic && !fits_static_topic(s, &known, waits))
        return;
    apply_priority(s, &known, waits);
    m->sys_flag |= dispatch_flag(s, &known);
    if ((m->sys_flag & SYS_DISPATCH) && !may_dispatch(s, &known, waits))
        return;
    bool is_retry = str_starts(in->topic, RETRY_PREFIX);
    if (s->is_dead_letter) {
        propose_dead_letter(s, &known);
        return;
    }
    if (!waits) {
        struct new_message message = build_message(s, &known);
        propose_plain(s, &message, is_retry);
        return;
    }
    m->properties = complete_properties(s->sending, s->req->kept, &known, s->texts->complete);
    pending_remake_fn remake = is_retry ? NULL : in->remake; /* See propose_plain. */
    if (half) {
        recipients_on_send(s->sending->recipients, s->req->kept, in->group, m);
        propose_entry(s, CMD_HALF_PUT, entry_of_half(s->f, m, in->group), remake);
    } else {
        propose_entry(s, CMD_MESSAGE_LATER, entry_of_delayed(s->f, m, &delay), remake);
    }
}

/* ---- a batch: one entry, all messages in one queue, consecutive offsets ---- */

struct buf *send_batch_of_entry(const struct pending *p)
{
    struct str messages =
        entry_messages(p->proposal.kind, (const uint8_t *)p->proposal.body.p, p->proposal.body.len);
    if (get_be32(messages.p) == messages.len)
        return NULL;
    struct bld body = bld_of(messages.len);
    struct message m;
    for (size_t at = 0; at < messages.len; at += m.total_size) {
        ENSURE(compact_decode_either((const uint8_t *)messages.p + at, messages.len - at, &m) == 0);
        batch_put(&body, m.flag, m.properties, m.body);
    }
    ENSURE(!body.full);
    return bld_take(&body);
}

bool send_add_batch_scope(const struct send_request *in, struct str *properties, uint8_t *text)
{
    struct str scope =
        in->sys_flag & MESSAGE_BY_BODY ? message_property(in->properties, PROP_DEDUP_SCOPE) : STR("");
    if (scope.len == 0)
        return true;
    struct wr w = wr_of(text, NEW_PROPERTIES_MAX);
    int rc = props_put(&w, STR(PROP_DEDUP_SCOPE), scope);
    wr_bytes(&w, properties->p, properties->len);
    *properties = (struct str){(const char *)text, (size_t)(w.p - text)};
    return rc == 0 && !w.full;
}

/* RocketMQ's format is called by name, so that the compiler can inline it. */
static inline int next_part(const struct send *s, struct rd *left, struct message *part)
{
    return s->in.batch_next == message_batch_next ? message_batch_next(left, part)
                                                  : s->in.batch_next(left, part);
}

/* Reads the properties that count for a message of the batch. Returns false if they do not fit. */
static inline bool read_part(struct send *s, struct str properties, struct known_properties *known)
{
    known_properties_read(known, properties);
    clean_if_received(s, known);
    /* Nothing that is inherited is a known property, so the values stay. */
    return s->texts->inherited.count == 0 ||
           batch_properties_add(&s->texts->inherited, &known->text, s->texts->buried);
}

/* False: a message of the batch asks for what cannot be, and the request was answered. */
__attribute__((noinline)) static bool
is_allowed_in_batch(struct send *s, const struct known_properties *known, bool was_compressed)
{
    struct delay delay;
    if (was_compressed && known_has(known, KNOWN_DISPATCH)) /* Access control has not seen the names. */
        return refuse(s, RC_MESSAGE_ILLEGAL,
                      "a batch that is compressed as a whole cannot have " PROP_DISPATCH);
    if (!s->in.has_copies && (delay_read(s->sending->delays, s->f->settings->timer_max_s, known,
                                         s->m.store_ms, &delay, NULL) != 0 ||
                              delay.due_ms > 0 || is_half(known, 0)))
        return refuse(s, RC_MESSAGE_ILLEGAL, "delayed and transaction messages cannot be sent in a batch");
    if (!s->in.has_copies && known_has(known, KNOWN_PRIORITY))
        return refuse(s, RC_MESSAGE_ILLEGAL, UNSUPPORTED_BATCH_PRIORITY);
    return is_supported(s, known) && (!dispatch_flag(s, known) || may_dispatch(s, known, false));
}

/* Look at all elements; false when the request was answered: the body is malformed, or one asks for what cannot be. */
__attribute__((flatten, noinline)) static bool batch_is_good(struct send *s, bool was_compressed)
{
    struct rd left = rd_of(s->in.body.p, s->in.body.len);
    s->is_uniform = !s->in.has_copies && s->texts->inherited.count == 0;
    for (uint32_t count = 1; rd_left(&left) > 0; count++) {
        struct message part;
        if (next_part(s, &left, &part) || count > BATCH_MESSAGES_MAX)
            return refuse(s, RC_MESSAGE_ILLEGAL,
                          "batch body is malformed or has over %u messages (at message %u)",
                          BATCH_MESSAGES_MAX, count);
        struct known_properties known;
        if (!read_part(s, part.properties, &known)) {
            refuse_size(s);
            return false;
        }
        bool is_ordinary = !(known.present & ~ORDINARY_PROPERTIES);
        if ((!is_ordinary && !is_allowed_in_batch(s, &known, was_compressed)) ||
            !leaves_room_for_retries(s, &known) || !find_durability(s, &known))
            return false;
        if (part.body.len == 0)
            return refuse(s, RC_MESSAGE_ILLEGAL, "the message body length is zero (message %u of the batch)",
                          count);
        if (!is_ordinary || !known_has(&known, KNOWN_UNIQ_KEY) || known.text.p != part.properties.p ||
            part.flag != 0)
            s->is_uniform = false;
        s->count = count;
    }
    return true;
}

/* Appends one message of the batch to `out`; false when it is over a limit. s->m has what they share. */
static bool encode_part(struct send *s, const struct message *part, struct bld *out)
{
    struct known_properties known;
    if (!read_part(s, part->properties, &known))
        return false;
    s->m.flag = part->flag;
    s->m.sys_flag = (s->m.sys_flag & ~SYS_DISPATCH) | dispatch_flag(s, &known);
    s->m.body = part->body;
    s->m.born_ms = s->in.has_copies ? part->born_ms : s->m.born_ms;
    struct new_message message = build_message(s, &known);
    uint8_t *room = message.size > 0 ? bld_room(out, message.size) : NULL;
    if (!room)
        return false;
    new_message_encode(&message, false, room);
    s->m.prepared_offset = 0;
    return true;
}

/* Appends all messages. Those of a uniform batch copy the header of the first, where both are compact. Only if all do
 * can the request be remade from the entry, because then that has the sender's properties and no others. */
static bool encode_batch(struct send *s, struct bld *out)
{
    struct rd left = rd_of(s->in.body.p, s->in.body.len);
    struct message part;
    ENSURE(next_part(s, &left, &part) == 0);
    size_t own_len = part.properties.len;
    if (!send_add_batch_scope(&s->in, &part.properties, s->texts->bound) || !encode_part(s, &part, out))
        return false;
    bool has_model = s->is_uniform && compact_is(out->b->data + DL_RECORD_HEAD);
    if (s->count == 1 || part.properties.len != own_len)
        s->in.remake = NULL;
    while (rd_left(&left) > 0) {
        ENSURE(next_part(s, &left, &part) == 0);
        size_t size =
            has_model ? compact_size_like(out->b->data + DL_RECORD_HEAD, part.properties, part.body) : 0;
        uint8_t *room = size > 0 ? bld_room(out, size) : NULL;
        if (room) {
            compact_encode_like(out->b->data + DL_RECORD_HEAD, part.properties, part.body, size, room);
            continue;
        }
        s->in.remake = NULL;
        if (!encode_part(s, &part, out))
            return false;
    }
    return true;
}

/* Returns a builder for the batch's entry, with room for its messages in the compact form. */
static struct bld begin_entry(const struct send *s)
{
    size_t max_bytes = level_limits(state_level(s->f->state))->record_bytes;
    size_t growth = COMPACT_FIXED_BYTES - BATCH_PART_BYTES + s->in.topic.len + s->texts->inherited.bytes +
                    strlen(s->f->settings->region_id) + strlen(s->f->settings->cluster_name);
    struct bld out = {buf_new(MIN(DL_RECORD_HEAD + s->in.body.len + s->count * growth, max_bytes)), max_bytes,
                      false};
    memset(bld_room(&out, DL_RECORD_HEAD), 0, DL_RECORD_HEAD);
    return out;
}

static bool prepare_copies(struct send *s)
{
    const struct pending *p = s->req->kept;
    if (state_level(s->f->state) < LEVEL_RETENTION)
        return refuse(
            s, RC_NOT_SUPPORTED,
            "restoring messages needs level %u: not every broker of the group runs a version that knows it",
            LEVEL_RETENTION);
    if (s->m.queue_id != s->in.queue_id)
        return refuse(s, RC_SYSTEM_BUSY, "queue %d of topic %s takes no copies now, as during a resize",
                      s->in.queue_id, s->topic->name);
    uint64_t end_offset = (uint64_t)s->in.end_offset - (p->logical.is_set ? p->logical.first_offset : 0);
    s->m.prepared_offset =
        s->in.end_offset < 0 ? s->in.copies_token : copies_condition(s->topic->uid, end_offset);
    s->m.sys_flag |= MESSAGE_COPIED | MESSAGE_ONCE | MESSAGE_AGAIN | MESSAGE_BY_BODY;
    s->is_dead_letter = str_starts(s->in.topic, DLQ_PREFIX);
    s->durability = DURABILITY_STRICT;
    return true;
}

static void propose_batch(struct send *s, bool was_compressed)
{
    if (str_starts(s->in.topic, RETRY_PREFIX)) {
        refuse(s, RC_MESSAGE_ILLEGAL, "a batch to a retry topic is not allowed");
        return;
    }
    struct err err;
    if (batch_properties_read(&s->texts->inherited, s->in.has_copies ? STR("") : s->in.properties, s->in.body,
                              &err) != 0) {
        refuse(s, RC_MESSAGE_ILLEGAL, "%s", err.text);
        return;
    }
    if ((s->in.has_copies && !prepare_copies(s)) || !batch_is_good(s, was_compressed))
        return;
    struct bld out = begin_entry(s);
    if (encode_batch(s, &out)) {
        propose_entry(s, durability_prepare(s->req->kept, s->durability), bld_take(&out),
                      was_compressed ? NULL : s->in.remake);
    } else {
        refuse_size(s);
        bld_drop(&out);
    }
}

static void send_batch(struct send *s)
{
    struct buf *plain;
    struct err err;
    if (compressed_batch_open(&s->in.body, &s->m.sys_flag, (size_t)s->f->settings->max_message_bytes, &plain,
                              &err) != 0) {
        refuse(s, RC_MESSAGE_ILLEGAL, "%s", err.text);
        return;
    }
    propose_batch(s, plain != NULL);
    buf_unref(plain);
}

/* ---- the reply of request-reply ---- */

static bool is_deliverable_reply(struct send *s, const struct known_properties *known)
{
    char requester[CLIENT_ID_MAX + 1];
    struct delay delay;
    if (!leaves_room_for_retries(s, known) || !find_delay(s, known, &delay))
        return false;
    if (!client_id_shorten(reply_address_client(s->in.properties), requester))
        return refuse(s, RC_SYSTEM_ERROR, "a reply needs a client id in the property " PROP_REPLY_TO_CLIENT);
    if (s->in.batch_next || delay.due_ms > 0 || is_half(known, 0) || s->is_dead_letter ||
        str_starts(s->in.topic, RETRY_PREFIX))
        return refuse(s, RC_MESSAGE_ILLEGAL,
                      "a reply cannot be a batch, a retry, delayed or part of a transaction");
    return true;
}

static void send_reply(struct send *s)
{
    struct known_properties known;
    known_properties_read(&known, s->in.properties);
    if (!is_deliverable_reply(s, &known))
        return;
    s->m.properties = complete_properties(s->sending, s->req->kept, &known, s->texts->complete);
    propose_entry(s, CMD_MESSAGES, entry_of_message(&s->m), NULL);
}

void send_start(const struct sending *sending, struct request *req, const struct send_request *in)
{
    struct texts texts;
    struct send s; /* The steps below set its other members, which are most of it. */
    s.req = req;
    s.f = req->context;
    s.sending = sending;
    s.in = *in;
    s.texts = &texts;
    s.durability = DURABILITY_ASYNC;
    s.count = 1;
    s.is_dead_letter = false;
    if (!begin(&s))
        return;
    if (in->is_reply)
        send_reply(&s);
    else if (in->batch_next)
        send_batch(&s);
    else
        send_one(&s);
}
