/* send.c - admits a send, chooses its topic and queue, and proposes a single message; see send.h. */
#include "broker/messaging/produce/send.h"

#include <stdio.h>

#include "broker/messaging/produce/received.h"
#include "broker/messaging/produce/reply_address.h"
#include "broker/messaging/produce/send_batch.h"
#include "broker/messaging/produce/send_result.h"
#include "broker/messaging/produce/send_steps.h"
#include "broker/messaging/produce/trace_share.h"
#include "broker/messaging/transaction/half_budget.h"
#include "broker/messaging/transaction/recipients.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/creation/create.h"
#include "broker/pipeline/message/retry.h"
#include "broker/pipeline/request/gate.h"
#include "broker/state/base/content.h"
#include "broker/state/tables/resizes.h"
#include "broker/storage/retention/disk_space.h"
#include "broker/storage/retention/retention.h"
#include "common/base/clock.h"
#include "common/base/rng.h"
#include "common/protocol/ali_ons.h"
#include "common/protocol/copies.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/lite.h"
#include "common/protocol/retirement.h"
#include "common/protocol/send_header.h"
#include "common/protocol/topic_config.h"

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
        return send_refuse_full_topic(
            s, "service not available now: the log is full of unread messages, held by %s", why);
    if (disk_space_is_short(s->sending->disk_space, &why))
        return send_refuse(s, RC_SERVICE_NOT_AVAILABLE,
                           "service not available now: the broker's disk is full: %s", why);
    if (front_is_unsendable_topic(s->f, s->in.topic))
        return send_refuse(s, RC_NO_PERMISSION, "topic %.*s is for the broker's own use",
                           (int)s->in.topic.len, s->in.topic.p);
    if (body_len == 0) /* RocketMQ's clients refuse it, and its broker fails in the middle */
        return send_refuse(s, RC_MESSAGE_ILLEGAL, "the message body length is zero");
    /* A retry was accepted once, and must still pass after the setting was lowered. */
    if (body_len > (size_t)s->f->settings->max_message_bytes && !str_starts(s->in.topic, RETRY_PREFIX))
        return send_refuse(s, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over maxMessageSize (%lld)", body_len,
                           (long long)s->f->settings->max_message_bytes);
    if (body_len > MESSAGE_BODY_MAX)
        return send_refuse(s, RC_MESSAGE_ILLEGAL, "body of %zu bytes is over %u", body_len, MESSAGE_BODY_MAX);
    return true;
}

/* True when the request has trace records beyond their share, and was answered. */
static bool dropped_as_trace(struct send *s)
{
    if (!trace_share_applies(s->f->settings, s->in.topic, s->in.group))
        return false;
    struct dl_node_status node;
    dl_node_status(s->f->node, &node);
    uint64_t waiting_bytes = node.waiting_bytes + proposals_queued_bytes(s->f->proposals);
    const char *why = trace_share_take(s->sending->trace_share, s->f->settings, s->req->frame.len,
                                       waiting_bytes, loop_now_ms(s->f->loop));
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
               send_refuse(s, RC_INVALID_PARAMETER, "queue %d of topic %s does not exist (%u queues)", asked,
                           t->name, topic_queues(t));
    return true;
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
        return send_refuse(s, RC_NO_PERMISSION, CLOSED_GROUP_REFUSAL, (int)group.len, group.p);
    if (!g && !front_may_use_group(s->f, group))
        return !front_refuse_if_stale(s->f, s->req) &&
               send_refuse(s, RC_SUBSCRIPTION_GROUP_NOT_EXIST,
                           "group %.*s does not exist and autoCreateSubscriptionGroup is false",
                           (int)group.len, group.p);
    int64_t tries = s->in.has_max_tries ? s->in.max_tries : g ? g->retry_max_times : RETRIES_DEFAULT;
    /* ali-ons sends its retry limit plus one, and would drop that last retry without calling its handler. */
    if (s->in.has_max_tries && client_is_ali_ons(s->req->reply.library))
        tries--;
    if (s->in.reconsume_times <= tries &&
        (!s->in.from_consumer ||
         !state_locked(s->f->state, retry_named_topic(s->f->state, group, s->in.properties), group)))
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
        flag |= MESSAGE_ONCE | MESSAGE_AGAIN | content_flags(flag);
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
    if (!((uint32_t)f->settings->broker_permission & t->perm & PERM_WRITE))
        return !front_refuse_if_stale(s->f, s->req) &&
               send_refuse(s, RC_NO_PERMISSION, "topic %s is not writable on broker %s%s", t->name,
                           f->settings->broker_name,
                           f->settings->broker_permission & PERM_WRITE ? "" : REMARK_READ_ONLY);
    if (t->is_paused && !remoting_bool_or(s->req->cmd, FIELD_BEFORE_PAUSE, false))
        return !front_refuse_if_stale(s->f, s->req) &&
               send_refuse(s, RC_SYSTEM_BUSY,
                           "topic %s" REMARK_PAUSED " a broker group is retired, not stored", t->name);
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
        return send_refuse(s, RC_MESSAGE_ILLEGAL, "%s", err.text);
    if (delay->due_ms == 0 && !half && !s->in.is_reply)
        delay->due_ms = delay_overdue_ms(s->f->state, properties, s->m.store_ms);
    if (half && s->in.group.len > GROUP_NAME_MAX)
        return send_refuse(s, RC_MESSAGE_ILLEGAL, "the producer group of a transaction: %s", GROUP_NAME_RULE);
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
        return send_refuse(s, RC_MESSAGE_ILLEGAL,
                           "topic %s is static: lite topics and priorities need an ordinary one",
                           s->topic->name);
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
        send_refuse_size(s);
    } else if (p->early != EARLY_NO) {
        send_propose_entry(s, kind, new_message_entry(message), remake);
    } else {
        send_charge(s);
        gate_propose_message(s->req, kind, message, send_on_applied, remake);
    }
}

static void propose_dead_letter(struct send *s, const struct known_properties *known)
{
    s->m.properties = properties_buried(
        send_complete_properties(s->sending, s->req->kept, known, s->texts->complete), s->texts->buried);
    propose_plain(s, &(struct new_message){&s->m, NULL, s->m.properties.p ? message_size(&s->m) : 0}, true);
}

/* Not inlined, so that plain sends do not pay for it. */
__attribute__((noinline, cold)) static void rewrite_properties(struct send *s, struct known_properties *known)
{
    send_clean_if_received(s, known);
    struct str user = s->req->identity.user.len > 0 ? s->req->identity.user : s->in.claimed_user;
    if (known_has(known, KNOWN_REPLY_TO_CLIENT))
        replace_properties(s, known, reply_address_bind(s->f, user, known->text, s->texts->bound));
}

static bool has_room_for_half(struct send *s)
{
    bool has_disk = disk_space_takes_half(s->sending->disk_space);
    if (has_disk && half_budget_has_room(s->f, s->in.group))
        return true;
    return send_refuse_full_topic(
        s,
        "service not available now: undecided transactions %s. mqadmin tx list shows "
        "the producers that have to decide them",
        has_disk ? "fill their memory (transactionsMaxBytes)" : "take an eighth of the broker's disk");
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
    if (!send_is_supported(s, &known) || !send_leaves_room_for_retries(s, &known) ||
        !find_delay(s, &known, &delay) || !send_find_durability(s, &known))
        return;
    bool half = is_half(&known, in->reconsume_times), waits = half || delay.due_ms > 0;
    if (s->topic->static_topic && !fits_static_topic(s, &known, waits))
        return;
    if (half && !has_room_for_half(s))
        return;
    apply_priority(s, &known, waits);
    m->sys_flag |= send_dispatch_flag(s, &known);
    if ((m->sys_flag & SYS_DISPATCH) && !send_may_dispatch(s, &known, waits))
        return;
    bool is_retry = str_starts(in->topic, RETRY_PREFIX);
    if (s->is_dead_letter) {
        propose_dead_letter(s, &known);
        return;
    }
    if (!waits) {
        struct new_message message = send_build_message(s, &known);
        propose_plain(s, &message, is_retry);
        return;
    }
    m->properties = send_complete_properties(s->sending, s->req->kept, &known, s->texts->complete);
    /* A resize may switch before this entry is applied. If it has not by the delivery, fit_queue redirects. */
    const struct resize *resize = s->topic->resize;
    if (resize && resize->phase == RESIZE_ANNOUNCED && (uint32_t)in->queue_id < resize->to)
        m->queue_id = in->queue_id;
    pending_remake_fn remake = is_retry ? NULL : in->remake; /* See propose_plain. */
    if (half) {
        recipients_on_send(s->sending->recipients, s->req->kept, in->group, m);
        send_propose_entry(s, CMD_HALF_PUT, entry_of_half(s->f, m, in->group), remake);
    } else {
        send_propose_entry(s, CMD_MESSAGE_LATER, entry_of_delayed(s->f, m, &delay), remake);
    }
}

/* ---- the reply of request-reply ---- */

static bool is_deliverable_reply(struct send *s, const struct known_properties *known)
{
    char requester[CLIENT_ID_MAX + 1];
    struct delay delay;
    if (!send_leaves_room_for_retries(s, known) || !find_delay(s, known, &delay))
        return false;
    if (!client_id_shorten(reply_address_client(s->in.properties), requester))
        return send_refuse(s, RC_SYSTEM_ERROR,
                           "a reply needs a client id in the property " PROP_REPLY_TO_CLIENT);
    if (s->in.batch_next || delay.due_ms > 0 || is_half(known, 0) || s->is_dead_letter ||
        str_starts(s->in.topic, RETRY_PREFIX))
        return send_refuse(s, RC_MESSAGE_ILLEGAL,
                           "a reply cannot be a batch, a retry, delayed or part of a transaction");
    return true;
}

static void send_reply(struct send *s)
{
    struct known_properties known;
    known_properties_read(&known, s->in.properties);
    if (!is_deliverable_reply(s, &known))
        return;
    s->m.properties = send_complete_properties(s->sending, s->req->kept, &known, s->texts->complete);
    send_propose_entry(s, CMD_MESSAGES, entry_of_message(&s->m), NULL);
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
