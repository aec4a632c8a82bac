/*
 * handle_decide.c - an operator resumes a transaction that was given up (323), or resumes, commits or rolls back one
 * that is undecided or given up (TRANSACTION_DECIDE).
 *
 * RocketMQ's AdminBrokerProcessor.resumeCheckHalfMessage stores the half message once more, each time it is asked, so
 * a transaction can be committed twice. Here the old half message becomes undecided again, under its old id, and a
 * second 323 is refused. A decision then takes the way of a producer's (handle_end.c), so the first one counts.
 *
 *   read the message --> find its copy, if it is given up --> HALF_RESTORE, unless it is undecided --> decide or check
 */
#include "broker/messaging/delay/parked_scan.h"
#include "broker/messaging/transaction/questions.h"
#include "broker/messaging/transaction/transactions.h"
#include "broker/pipeline/admission/admission.h"
#include "broker/pipeline/message/fetch.h"
#include "broker/pipeline/message/parking.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/remoting/handle_end.h"
#include "broker/protocols/remoting/handlers.h"
#include "broker/state/migration/migration.h"
#include "broker/state/tables/given_up.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"

/* Producers are not asked so long about a transaction that is restored only to be decided. */
#define DECISION_MS (2ull * PROPOSAL_TIMEOUT_MS)

struct operation {
    struct parked_scan search; /* It must be first. */
    struct pending *request;
    bool is_rocketmq;                /* The request is 323, which has no topic, decision or queue offset. */
    char topic[TOPIC_NAME_MAX + 1];  /* The audit trail names it, so it must be the message's. */
    enum half_outcome decision;      /* HALF_UNKNOWN resumes. */
    uint64_t named;                  /* The client position of the half message or of a copy. */
    uint64_t position, queue_offset; /* These name the half message, by its client position. */
    bool has_searched;
};

static void finish(struct operation *op)
{
    gate_end(op->request);
    free(op);
}

static void refuse(struct operation *op, int32_t code, const char *why)
{
    reply_code(&op->request->reply, code, "%s", why);
    finish(op);
}

/* ---- after the transaction is undecided again, or is known not to be given up ---- */

static void check_now(struct pending *p, const struct half *h)
{
    const struct front *f = p->context;
    Ledgermq__Command__HalfCheck row = LEDGERMQ__COMMAND__HALF_CHECK__INIT, *rows[] = {&row};
    Ledgermq__Command__HalvesCheck check = LEDGERMQ__COMMAND__HALVES_CHECK__INIT;
    row.position = h->position;
    row.next_ms = clock_wall_ms();
    check.halves = rows;
    check.n_halves = 1;
    gate_propose_kept(p, CMD_HALVES_CHECK, propose_pack(f->proposals, &check.base), gate_reply_result);
}

static void conclude(struct operation *op)
{
    struct pending *p = op->request;
    const struct front *f = p->context;
    uint64_t position = state_table_position(f->state, op->position);
    const struct half *h = state_half(f->state, position);
    if (op->decision == HALF_UNKNOWN && h)
        check_now(p, h);
    else
        handle_end_decide(p, position, op->queue_offset, op->decision);
    free(op);
}

/* If another operator has restored it first, the decision is still open, or the outcome tells whose has counted. */
static void on_restored(void *arg, int err, const struct dl_entry *, const struct state_result *r)
{
    struct operation *op = arg;
    const struct front *f = op->request->context;
    enum half_outcome outcome = state_outcome(f->state, op->queue_offset);
    bool has_gone_on = outcome == HALF_COMMITTED || outcome == HALF_ROLLED_BACK ||
                       state_half(f->state, state_table_position(f->state, op->position));
    if (gate_reply_if_failed(&op->request->reply, err, has_gone_on && !op->is_rocketmq ? NULL : r)) {
        finish(op);
    } else if (op->decision == HALF_UNKNOWN && r->code == 0) {
        reply_ok(&op->request->reply);
        finish(op);
    } else {
        conclude(op);
    }
}

/* ---- restoring ---- */

/* The half message is stored once more, because the log may have forgotten it. `copy` may be NULL. */
static void restore(struct operation *op, const struct message *half, const struct message *copy)
{
    const struct send_handlers *handlers = op->request->user;
    const struct front *f = handlers->f;
    char group[GROUP_NAME_MAX + 1];
    if (!str_copy(message_property(half->properties, PROP_PRODUCER_GROUP), group, sizeof group)) {
        refuse(op, RC_MESSAGE_ILLEGAL, "the half message has no producer group (PGROUP)");
        return;
    }
    struct message m = *half;
    m.queue_offset = m.position = 0;
    Ledgermq__Command__HalfResume resume = LEDGERMQ__COMMAND__HALF_RESUME__INIT;
    resume.position = state_table_position(f->state, op->position);
    resume.queue_offset = op->queue_offset;
    resume.size = (uint32_t)message_size(&m);
    resume.group = group;
    resume.due_ms = clock_wall_ms() + (op->decision == HALF_UNKNOWN ? 0 : DECISION_MS);
    if (copy && state_level(f->state) >= LEVEL_OWED) {
        resume.copy_end = copy->queue_offset + 1;
        resume.is_tracked = copy_is_tracked(copy);
    }
    questions_note(handlers->questions, resume.position, ANSWER_NONE);
    uint8_t *room;
    struct buf *entry = propose_pack_carrying(f->proposals, &resume.base, resume.size, &room);
    message_encode(&m, room);
    propose_buf(f->proposals, CMD_HALF_RESTORE, entry, on_restored, op);
}

static void on_fetched(void *arg, int err, struct buf *bytes, const struct message *m);

static void fetch(struct operation *op, uint64_t client_position)
{
    const struct front *f = op->request->context;
    fetch_for_client(f->state, f->store, client_position, on_fetched, op);
}

/* A transaction that was resumed and given up again has several copies. The newest stands for it. */
static bool note_copy(struct parked_scan *s, const struct due *, const struct message *copy)
{
    struct operation *op = (struct operation *)s;
    if (copy->prepared_offset != op->position)
        return true;
    op->named = copy->position;
    return !copy_is_tracked(copy);
}

static void on_searched(struct parked_scan *s, int err)
{
    struct operation *op = (struct operation *)s;
    if (err == 0) {
        fetch(op, op->named);
        return;
    }
    reply_code(&op->request->reply, RC_SYSTEM_BUSY, TOPIC_GIVEN_UP " cannot be read: %s", err_text(err));
    finish(op);
}

static bool needs_search(const struct operation *op, const struct state *state, const struct message *copy)
{
    return !op->has_searched && state_level(state) >= LEVEL_OWED &&
           state_outcome(state, op->queue_offset) == HALF_GIVEN_UP &&
           !(copy && copy_is_tracked(copy) && given_up_is_resumable(state, copy->queue_offset));
}

static void go_on(struct operation *op, const struct message *half, const struct message *copy)
{
    const struct front *f = op->request->context;
    struct str topic = message_property(half->properties, PROP_REAL_TOPIC);
    op->position = half->position;
    op->queue_offset = half->queue_offset;
    enum half_outcome outcome = state_outcome(f->state, op->queue_offset);
    bool is_given_up = outcome == HALF_GIVEN_UP || (copy && copy_is_given_up(f->state, copy));
    if (!op->is_rocketmq && !str_is(topic, op->topic)) {
        refuse(op, RC_INVALID_PARAMETER, "the transaction is one of another topic");
    } else if (!op->is_rocketmq && !is_given_up) {
        conclude(op);
    } else if (op->decision == HALF_COMMITTED && !state_topic(f->state, topic)) {
        refuse(op, RC_TOPIC_NOT_EXIST, "the transaction's topic was deleted: create it again, or roll back");
    } else if (needs_search(op, f->state, copy)) {
        op->has_searched = true;
        op->search =
            (struct parked_scan){.f = f, .kind = PARKED_RESUMABLE, .visit = note_copy, .done = on_searched};
        parked_scan_start(&op->search, pending_client(op->request));
    } else {
        restore(op, half, copy);
    }
}

/* ---- the message that the request names ---- */

static void take_copy(struct operation *op, const struct message *copy)
{
    int64_t queue_offset;
    if (!str_to_i64(message_property(copy->properties, PROPERTY_HALF_OFFSET), &queue_offset) ||
        queue_offset < 0) { /* An older program wrote it, or its properties had no room. */
        fetch(op, copy->prepared_offset);
        return;
    }
    uint8_t text[MESSAGE_PROPERTIES_MAX];
    struct message half = *copy;
    half.topic = STR(TOPIC_HALVES);
    half.position = copy->prepared_offset;
    half.prepared_offset = 0;
    half.queue_offset = (uint64_t)queue_offset;
    half.properties = properties_with(copy->properties, given_up_properties, STR(""), text);
    go_on(op, &half, copy);
}

/* A decided transaction's message may be gone when a request is repeated. */
static void take_failure(struct operation *op, int err)
{
    const struct front *f = op->request->context;
    enum half_outcome outcome = state_outcome(f->state, op->queue_offset);
    const char *why;
    if (err == ERR_NOT_FOUND && !op->is_rocketmq &&
        (outcome == HALF_COMMITTED || outcome == HALF_ROLLED_BACK)) {
        int32_t code = state_decided(f->state, op->queue_offset, op->decision, &why);
        reply_code(&op->request->reply, code, "%s", why);
    } else {
        reply_code(&op->request->reply, err == ERR_BUSY ? RC_SYSTEM_BUSY : RC_SYSTEM_ERROR,
                   "the half message cannot be read: %s", err_text(err));
    }
    finish(op);
}

static void on_fetched(void *arg, int err, struct buf *, const struct message *m)
{
    struct operation *op = arg;
    struct pending *p = op->request;
    const struct front *f = p->context;
    if (!gate_can_read(f->gate) || !gate_can_write(f->gate)) { /* The next leader does it. */
        gate_again(p);
        free(op);
    } else if (err) {
        take_failure(op, err);
    } else if (!admission_allows_message(f->admission, p, m)) {
        finish(op);
    } else if (str_is(m->topic, TOPIC_HALVES)) {
        go_on(op, m, NULL);
    } else if (str_is(m->topic, TOPIC_GIVEN_UP) && m->position < state_migration(f->state)->position_base) {
        refuse(op, RC_ILLEGAL_OPERATION,
               "RocketMQ gave this transaction up before the migration, so it cannot be resumed");
    } else if (str_is(m->topic, TOPIC_GIVEN_UP) && m->prepared_offset < m->position) {
        take_copy(op, m);
    } else {
        reply_code(&p->reply, RC_MESSAGE_ILLEGAL,
                   "a message of topic %.*s is no transaction that was given up", (int)m->topic.len,
                   m->topic.p);
        finish(op);
    }
}

/* ---- the requests ---- */

void handle_resume_check(struct request *req)
{
    struct sockaddr_in store;
    uint64_t position;
    if (message_id_parse(remoting_str(req->cmd, "msgId"), &store, &position) != 0) {
        reply_code(&req->reply, RC_INVALID_PARAMETER, "msgId is missing or no offset message id");
        return;
    }
    struct operation *op = mem_new(1, sizeof *op);
    op->request = gate_keep(req);
    op->is_rocketmq = true;
    op->named = position;
    fetch(op, position);
}

void handle_transaction_decide(struct request *req)
{
    struct str word = remoting_str(req->cmd, "decision"), topic = remoting_str(req->cmd, "topic");
    enum half_outcome decision = str_is(word, "commit")     ? HALF_COMMITTED
                                 : str_is(word, "rollback") ? HALF_ROLLED_BACK
                                                            : HALF_UNKNOWN;
    int64_t position = remoting_i64_or(req->cmd, "commitLogOffset", -1),
            queue_offset = remoting_i64_or(req->cmd, "tranStateTableOffset", -1);
    if ((decision == HALF_UNKNOWN && !str_is(word, "resume")) || position < 0 || queue_offset < 0 ||
        !topic_name_ok(topic)) {
        reply_code(&req->reply, RC_INVALID_PARAMETER,
                   "topic, commitLogOffset, tranStateTableOffset or decision (resume, commit, rollback) is "
                   "missing or wrong");
        return;
    }
    struct operation *op = mem_new(1, sizeof *op);
    op->request = gate_keep(req);
    ENSURE(str_copy(topic, op->topic, sizeof op->topic));
    op->decision = decision;
    op->named = (uint64_t)position;
    op->queue_offset = (uint64_t)queue_offset;
    fetch(op, op->named);
}
