/*
 * handle_end.c - a producer says what became of its transaction (37). Follows RocketMQ's EndTransactionProcessor.
 *
 *   commit   --> half message read from the log --> one entry: half gone, message in its real queue
 *   rollback --> one entry: half gone
 *   unknown  --> nothing: the producer is asked again (transactions.h)
 *
 * RocketMQ's clients do not wait for an answer. Ours do: "ok" means that the decision is on the disks of a majority.
 * The first decision counts; one that repeats it is answered like it, a contrary one is refused.
 */
#include "broker/protocols/remoting/handle_end.h"

#include <stdio.h>

#include "broker/cluster/static/static.h"
#include "broker/messaging/produce/sending.h"
#include "broker/messaging/transaction/questions.h"
#include "broker/messaging/transaction/recipients.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "common/protocol/reserved_properties.h"
#include "dledger/core/epoch.h"

#define SYS_UNKNOWN 0

/* Producers that do not wait for an answer read it here. */
static void refuse(const struct reply_to *reply, int32_t code, const char *why)
{
    LOG_WARN_EVERY(1000, "decision about a transaction refused", "code=%d remark=\"%s\"", code, why);
    reply_code(reply, code, "%s", why);
}

static void on_ended(struct pending *p, int err, const struct dl_entry *e, const struct state_result *r)
{
    if (err == 0 && r->code != 0)
        refuse(&p->reply, r->code, r->remark);
    else
        gate_reply_result(p, err, e, r);
}

static void end(struct pending *p, const struct half *h, enum half_outcome outcome, const struct message *m,
                uint64_t due_ms)
{
    gate_propose_kept(p, CMD_HALF_END, half_end_pack(p->context, h, outcome, m, due_ms), on_ended);
}

/* It is not undecided, or not what the sender thinks. */
static void answer_decided(struct pending *p, uint64_t queue_offset, enum half_outcome outcome)
{
    const struct front *f = p->context;
    const char *why;
    int32_t code = state_decided(f->state, queue_offset, outcome, &why);
    if (code != 0)
        refuse(&p->reply, code, why);
    else
        reply_ok(&p->reply);
    gate_end(p);
}

/* ---- decisions that need the half message ---- */

/* A half message on its way out of the log. */
struct decision {
    struct pending *request;
    uint64_t position, queue_offset;
    enum half_outcome outcome;
    bool was_asked;    /* It is the answer to a check-back. */
    char message_id[]; /* as the producer gave it; empty unless is_other_message must compare it */
};

/* After a change of history, another transaction may have the position and the offset of one that was lost. The
 * producer's own message id tells them apart. An offset message id cannot, because it only repeats the position. */
static bool is_other_message(const struct decision *d, const struct message *half)
{
    struct str named = str_of(d->message_id), id = message_labels(half->properties).id;
    char offset_id[MESSAGE_ID_CHARS + 1];
    message_id_format(&half->store, d->position, offset_id);
    return named.len > 0 && id.len > 0 && !str_eq(named, id) && !str_is(named, offset_id);
}

/* A client that forwards the message repeats its properties, and one that begins a transaction writes its own group. So
 * the message must name no producer's group any more (received.h). The properties stay if they leave no room. */
static struct str properties_committed(struct str properties, const char *group, uint8_t *text)
{
    char more[sizeof PROP_PRODUCER_GROUP + sizeof COMMITTED_PREFIX + GROUP_NAME_MAX + 1];
    snprintf(more, sizeof more, PROP_PRODUCER_GROUP "\1%s%s\2", COMMITTED_PREFIX, group);
    struct str marked =
        properties_with(properties, (const char *[]){PROP_PRODUCER_GROUP, NULL}, str_of(more), text);
    return marked.p ? marked : properties;
}

static void deliver(const struct send_handlers *handlers, struct pending *p, const struct half *h,
                    const struct message *half)
{
    const struct front *f = p->context;
    uint8_t properties[MESSAGE_PROPERTIES_MAX], translated[MESSAGE_PROPERTIES_MAX];
    struct message m = *half;
    struct delay delay;
    bool good = unpark_message(&m);
    const struct topic *t = state_topic(f->state, m.topic);
    if (!t)
        questions_note(handlers->questions, h->position, ANSWER_COMMIT);
    if (good && state_is_imported(f->state, h->position))
        name_logical_queue(&m, t, translated);
    uint8_t committed[MESSAGE_PROPERTIES_MAX];
    m.properties = properties_committed(m.properties, h->group, committed);
    /* De-duplication was done when the half message came. */
    m.sys_flag = (m.sys_flag | SYS_COMMIT) & ~(MESSAGE_ONCE | MESSAGE_AGAIN);
    m.prepared_offset = state_client_position(f->state, h->position);
    m.store_ms = clock_wall_ms();
    m.store = f->store_host;
    /* The delay that its sender wants was checked when the half message came. It counts from the commit on. */
    struct known_properties known;
    known_properties_read(&known, m.properties);
    if (delay_read(handlers->delays, f->settings->timer_max_s, &known, m.store_ms, &delay, NULL) != 0)
        delay.due_ms = 0;
    else if (delay.due_ms == 0 && t && delay_is_named(&known))
        delay.due_ms = delay_overdue_ms(f->state, &known, m.store_ms);
    if (delay.due_ms == 0 || !t || !t->static_topic) /* A parked message keeps its logical queue. */
        fit_queue(&m, t, gate_role(f->gate)->term);
    if (delay.due_ms > 0)
        park_message(&m, &delay, properties);
    else if (!str_is(m.topic, TOPIC_OUTBOX))
        m.properties = properties_unparked(m.properties, properties);
    if (good && t && str_is(m.topic, TOPIC_OUTBOX)) {
        static_commit_elsewhere(handlers->statics, p, &m, half_end_pack(f, h, HALF_COMMITTED, &m, 0));
    } else if (good && m.properties.p) {
        end(p, h, HALF_COMMITTED, &m, delay.due_ms);
    } else {
        reply_code(&p->reply, RC_MESSAGE_ILLEGAL,
                   "the half message is damaged, or its properties are too long");
        gate_end(p);
    }
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m)
{
    const struct decision *d = arg;
    const struct send_handlers *handlers = d->request->user;
    struct pending *p = d->request;
    const struct front *f = handlers->f;
    const struct half *h = state_half(f->state, d->position);
    (void)bytes;
    if (!gate_can_read(f->gate) || !gate_can_write(f->gate)) { /* not any more: the next leader does it */
        gate_again(p);
    } else if (!h) {
        answer_decided(p, d->queue_offset, d->outcome);
    } else if (err) {
        reply_code(&p->reply, RC_SYSTEM_BUSY, "the half message cannot be read now: %s", err_text(err));
        gate_end(p);
    } else if (!admission_allows_message(f->admission, p, m)) {
        gate_end(p);
    } else if (is_other_message(d, m)) {
        refuse(&p->reply, RC_SYSTEM_ERROR,
               "that transaction is on another group or was lost in a change of history, and another has its "
               "place");
        gate_end(p);
    } else if (d->outcome == HALF_COMMITTED) {
        deliver(handlers, p, h, m);
    } else if (d->was_asked &&
               recipients_may_be_stranger(handlers->sending->recipients, p, str_of(h->group), m)) {
        questions_note(handlers->questions, h->position, ANSWER_UNKNOWN);
        refuse(
            &p->reply, RC_SYSTEM_ERROR,
            "this member of the producer group may be another service, so its rollback counts only after it "
            "has sent a transaction to that topic");
        gate_end(p);
    } else {
        end(p, h, d->outcome, NULL, 0);
    }
    free(arg);
}

static void fetch_half(struct pending *p, const struct half *h, enum half_outcome outcome, bool was_asked,
                       struct str message_id)
{
    const struct front *f = p->context;
    struct decision *d = mem_new(1, sizeof *d + message_id.len + 1);
    *d = (struct decision){p, h->position, h->queue_offset, outcome, was_asked};
    (void)str_copy(message_id, d->message_id, message_id.len + 1);
    fetch_message(f->state, f->store, h->position, on_fetched, d);
}

void handle_end_decide(struct pending *p, uint64_t position, uint64_t queue_offset, enum half_outcome outcome)
{
    const struct front *f = p->context;
    const struct half *h = state_half(f->state, position);
    if (h && h->queue_offset == queue_offset) {
        ENSURE(outcome == HALF_COMMITTED || outcome == HALF_ROLLED_BACK);
        fetch_half(p, h, outcome, false, STR(""));
    } else {
        answer_decided(p, queue_offset, outcome);
    }
}

/* ---- the request ---- */

void handle_end_transaction(struct request *req)
{
    const struct send_handlers *handlers = req->user;
    const struct front *f = handlers->f;
    int64_t position, queue_offset, decision;
    if (remoting_i64(req->cmd, "commitLogOffset", &position) != 0 ||
        remoting_i64(req->cmd, "tranStateTableOffset", &queue_offset) != 0 ||
        remoting_i64(req->cmd, "commitOrRollback", &decision) != 0 || position < 0 || queue_offset < 0 ||
        (decision != SYS_UNKNOWN && decision != SYS_COMMIT && decision != SYS_ROLLBACK)) {
        reply_code(
            &req->reply, RC_INVALID_PARAMETER,
            "commitLogOffset, tranStateTableOffset or commitOrRollback (0, 8, 12) is missing or wrong");
        return;
    }
    uint64_t table_position = state_table_position(f->state, (uint64_t)position);
    bool was_asked = str_is(remoting_str(req->cmd, "fromTransactionCheck"), "true");
    /* When a static queue moves, Java's client may send its decision to another group than the half message. */
    bool may_be_stale =
        !was_asked && (dl_epoch_of(gate_role(f->gate)->term) > 0 || state_static_count(f->state) > 0);
    struct str message_id = may_be_stale ? remoting_str(req->cmd, "msgId") : STR("");
    if (was_asked)
        questions_answered(handlers->questions, table_position, loop_now_ms(f->loop));
    const struct half *h = state_half(f->state, table_position);
    struct str group = remoting_str(req->cmd, "producerGroup");
    bool is_foreign = h && !str_is(group, h->group);
    enum half_outcome outcome = decision == SYS_COMMIT ? HALF_COMMITTED : HALF_ROLLED_BACK;
    if (decision == SYS_UNKNOWN) {
        if (h && !is_foreign)
            questions_note(handlers->questions, h->position, ANSWER_UNKNOWN);
        reply_ok(&req->reply);
    } else if (is_foreign) {
        refuse(&req->reply, RC_SYSTEM_ERROR, "the transaction is one of another producer group");
    } else if (!h || h->queue_offset != (uint64_t)queue_offset) {
        answer_decided(gate_keep(req), (uint64_t)queue_offset, outcome);
    } else if (decision == SYS_COMMIT || was_asked || f->admission ||
               message_id.len > 0) { /* only the message says whose it is */
        fetch_half(gate_keep(req), h, outcome, was_asked, message_id);
    } else {
        end(gate_keep(req), h, HALF_ROLLED_BACK, NULL, 0);
    }
}
