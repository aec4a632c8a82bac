/* tracer.c - the thread that sends trace records, one batch after the other. See trace.h. */
#include "client/base/sized.h"
#include "client/telemetry/trace.h"
#include "client/telemetry/trace_queue.h"
#include "common/base/clock.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/base/thread.h"
#include "common/protocol/codes.h"

#define LOG_EVERY_MS 60000u

struct tracer {
    const struct lmq_options *options;
    struct trace_queue *queue;
    lmq_producer *producer; /* of the carrier */
    pthread_t thread;
    _Atomic uint64_t end_ms; /* monotonic: from then on all is dropped */
};

static bool send_batch(struct tracer *t, struct trace_batch *b)
{
    uint64_t now_ms = clock_mono_ms(), end_ms = atomic_load(&t->end_ms);
    if (now_ms >= end_ms || b->body.full)
        return false;
    lmq_message *m = lmq_message_new(t->options->trace_topic, b->body.b->data, b->body.b->len);
    bld_bytes(&b->keys, "", 1);
    (void)lmq_message_set_keys(m, (const char *)b->keys.b->data);
    if (end_ms - now_ms < t->options->send_timeout_ms)
        (void)lmq_message_set_timeout(m, (uint32_t)(end_ms - now_ms));
    lmq_error error;
    bool sent = lmq_producer_send(t->producer, m, NULL, &error) == LMQ_OK;
    if (!sent)
        LOG_WARN_EVERY(LOG_EVERY_MS, "trace records are dropped", "why=\"%s\"", error.text);
    lmq_message_free(m);
    return sent;
}

static void *thread_main(void *arg)
{
    struct tracer *t = arg;
    struct trace_batch b;
    while (trace_queue_take(t->queue, &b))
        trace_queue_done(t->queue, &b, send_batch(t, &b));
    return NULL;
}

static void tracer_free(struct tracer *t)
{
    lmq_producer_free(t->producer);
    trace_queue_free(t->queue);
    free(t);
}

lmq_status tracer_start(struct lmq_client *c, lmq_error *error)
{
    if (c->options.trace_topic[0] == '\0')
        return client_fail(error, LMQ_INVALID, "customizedTraceTopic is empty");
    struct tracer *t = mem_new(1, sizeof *t);
    t->options = &c->options;
    t->queue = trace_queue_new();
    atomic_init(&t->end_ms, UINT64_MAX);
    lmq_status s = lmq_producer_new(c->carrier, TRACE_PRODUCERS, &t->producer, error);
    if (s == LMQ_OK && thread_start(&t->thread, thread_main, t) != 0)
        s = client_fail(error, LMQ_IO, "cannot start a thread");
    if (s != LMQ_OK) {
        tracer_free(t);
        return s;
    }
    c->traces = t->queue;
    c->tracer = t;
    return LMQ_OK;
}

void tracer_stop(struct lmq_client *c)
{
    struct tracer *t = c->tracer;
    if (!t)
        return;
    atomic_store(&t->end_ms, clock_mono_ms() + t->options->send_timeout_ms);
    trace_queue_close(t->queue);
    pthread_join(t->thread, NULL);
    tracer_free(t);
}

void lmq_client_count_traces_sized(const lmq_client *c, lmq_trace_counters *out, size_t size)
{
    lmq_trace_counters counters = {0};
    if (c->traces)
        trace_queue_count(c->traces, &counters);
    sized_copy(out, size, &counters, sizeof counters);
}
