/*
 * trace.h - a client with enableMsgTrace tells what it does with messages.
 *
 *   producers, consumers --> trace.c --> trace_queue.c --> tracer.c --> the trace topic
 *
 * The tracer sends through a second client, the carrier, which has its own thread and connections. So no message of the
 * program ever stands behind a trace message, whatever becomes of the trace topic.
 */
#ifndef CLIENT_TRACE_H
#define CLIENT_TRACE_H

#include "client/message/item.h"
#include "client/state/consumer.h"
#include "client/state/producer.h"

/* ---- trace.c: any thread; they never wait, and do nothing without enableMsgTrace ---- */

struct traced_send {
    const struct send_fields *fields;
    struct str body;
    uint64_t begun_ms; /* monotonic */
    uint32_t attempts;
    bool delayed;
};
/* A send has ended. `answer` and `result` are NULL when it has failed. */
void trace_sent(const struct lmq_client *c, const struct traced_send *s, const struct remoting_cmd *answer,
                const lmq_send_result *result);
void trace_decided(const struct lmq_producer *p, const struct half *h, lmq_decision decision, bool was_asked);
void trace_recalled(const struct lmq_producer *p, const char *topic, const char *id, bool success);
/* The item has become OUT, or FINISHED after out_ms. */
void trace_delivered(const struct lmq_consumer *c, const struct item *i, uint64_t out_ms);

/* ---- tracer.c ---- */

/* Sets c->traces and c->tracer. c->carrier is there until after tracer_stop. */
lmq_status tracer_start(struct lmq_client *c, lmq_error *error);
/* Sends what is left, for at most sendMsgTimeout. Does nothing when there is no tracer. */
void tracer_stop(struct lmq_client *c);

#endif
