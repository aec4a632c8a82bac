/*
 * trace_queue.h - trace records between those who make them (trace.c) and the thread that sends them (tracer.c).
 *
 * Records are gathered in batches, each of which becomes one trace message. Who adds one never waits for room: when
 * the queue is full, the record is dropped and counted. Any thread.
 */
#ifndef CLIENT_TRACE_QUEUE_H
#define CLIENT_TRACE_QUEUE_H

#include "client/ledgermq.h"
#include "client/telemetry/trace_record.h"

#define TRACE_BATCH_ENOUGH 10u  /* records that go at once, as with Java ... */
#define TRACE_LINGER_MS    200u /* ... fewer wait so long for more */
#define TRACE_BATCH_MAX    64u  /* a batch grows to this while an earlier one is being sent */
#define TRACE_BATCHES_MAX  64u

struct trace_batch {
    struct bld body;
    struct bld keys; /* by which it is found: the ids and keys of its records, each with a blank behind it */
    uint32_t count;
    uint64_t due_ms; /* monotonic */
};

struct trace_queue *trace_queue_new(void);
void trace_queue_free(struct trace_queue *q); /* after trace_queue_take has returned false */
void trace_queue_add(struct trace_queue *q, const struct trace_record *r);
/* Wait for the next batch. False: the queue is closed and empty. */
bool trace_queue_take(struct trace_queue *q, struct trace_batch *out);
/* Count a batch that was taken, and release it. */
void trace_queue_done(struct trace_queue *q, struct trace_batch *b, bool sent);
/* No more records come: what is there is due. */
void trace_queue_close(struct trace_queue *q);
void trace_queue_count(struct trace_queue *q, lmq_trace_counters *out);

#endif
