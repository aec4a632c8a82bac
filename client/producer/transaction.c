/*
 * transaction.c - messages that are delivered if, and only if, a transaction of the program is committed: what
 * RocketMQ's TransactionMQProducer does. On the program's thread.
 *
 *   half message --> stored, no consumer sees it --> the program's transaction --> its decision (37)
 *
 * RocketMQ's clients send the decision one-way, and a lost one costs the time until the broker asks (checks.c). Its
 * brokers answer who wants to know, as ours do, so here the program learns whether its decision has arrived.
 */
#include "client/inbound/checks.h"
#include "client/message/message.h"
#include "client/route/request.h"
#include "client/telemetry/trace.h"
#include "common/protocol/codes.h"

/* The same message, marked. NULL: none can be made of this one. */
static lmq_message *half_of(const struct lmq_producer *p, const lmq_message *m, lmq_status *status)
{
    lmq_message *half = message_copy_routed(m);
    *status = half ? lmq_message_set_property(half, PROP_HALF, "true") : LMQ_INVALID;
    if (*status == LMQ_OK)
        *status = lmq_message_set_property(half, PROP_PRODUCER_GROUP, p->group);
    if (*status != LMQ_OK) {
        lmq_message_free(half);
        return NULL;
    }
    half->sys_flag = SYS_HALF;
    return half;
}

static lmq_status tell_decision(struct lmq_producer *p, const struct half *h, const char *broker,
                                uint32_t timeout_ms, lmq_decision decision, lmq_error *error)
{
    const struct lmq_options *o = &p->client->options;
    struct remoting_out out;
    lmq_answer *answer;
    decision_write(&out, p, h, decision, false);
    lmq_status s = client_ask(p->client, broker, &out, (struct str){NULL, 0},
                              timeout_ms > 0 ? timeout_ms : o->send_timeout_ms, o->answer_ms, &answer, error);
    if (s == LMQ_OK && lmq_answer_code(answer) != RC_SUCCESS)
        s = client_fail_answer(error, lmq_answer_code(answer), lmq_answer_remark(answer));
    lmq_answer_free(answer);
    return s;
}

lmq_status lmq_producer_send_in_transaction(lmq_producer *p, const lmq_message *m,
                                            lmq_transaction transaction, void *arg, lmq_error *error)
{
    lmq_status s;
    lmq_send_result sent;
    char address[ADDRESS_MAX];
    uint64_t position;
    if (!atomic_load(&p->checker))
        return client_fail(error, LMQ_INVALID, "lmq_producer_on_check comes first");
    if (m && m->is_reply)
        return client_fail(error, LMQ_INVALID, "a reply cannot be sent in a transaction");
    lmq_message *half = half_of(p, m, &s);
    if (!half)
        return client_fail(error, s, "no message, or its properties or body are too large");
    s = lmq_producer_send(p, half, &sent, error);
    lmq_message_free(half);
    if (s != LMQ_OK)
        return s;
    if (offset_id_parse(str_of(sent.offset_id), address, sizeof address, &position) != 0)
        return client_fail(error, LMQ_IO, "broker %s does not say where it has stored the message",
                           sent.broker);
    struct half h = {(int64_t)position, sent.queue_offset, m->topic, sent.message_id};
    if (sent.status != LMQ_SEND_OK) { /* it may be lost, and the program's transaction would stand alone */
        (void)tell_decision(p, &h, sent.broker, m->timeout_ms, LMQ_ROLLBACK, NULL);
        return client_fail(error, LMQ_IO,
                           "broker %s has the message, but not safely enough for a transaction", sent.broker);
    }
    lmq_decision decision = transaction(arg, sent.message_id);
    trace_decided(p, &h, decision, false);
    return decision == LMQ_UNDECIDED ? LMQ_OK
                                     : tell_decision(p, &h, sent.broker, m->timeout_ms, decision, error);
}
