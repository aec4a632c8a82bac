/* large_responses.c - the job of one response; see large_responses.h. */
#include "broker/protocols/grpc/consume/large_responses.h"

#include <sys/param.h>

#include "broker/pipeline/context/counters.h"
#include "broker/protocols/grpc/consume/internal.h"
#include "common/base/mem.h"
#include "common/runtime/job_queue.h"

#define QUEUED_WAIT_MS 100u /* A response waits at most so long for network threads that others keep busy. */

struct response {
    struct long_job job;
    struct call *call;
    const struct receipt *source;
    bool is_lite;
    struct bridge_result result; /* The response has a reference to its memory. */
    void (*done)(struct call *call, bool is_delivered);
    struct stream *stream; /* It is NULL before the first step. */
    uint64_t began_ms;
};

static uint64_t now_ms(const struct response *r)
{
    return loop_now_ms(r->call->gateway->front->loop);
}

static bool advance(struct long_job *job)
{
    struct response *r = (struct response *)job;
    if (!r->stream) {
        r->stream = stream_begin(r->call, r->source, r->is_lite, &r->result);
        r->began_ms = now_ms(r);
    }
    return stream_advance(r->stream);
}

/* A network thread encodes responses in their order, so all its other clients would wait behind a pile of them. */
static bool waits_for_network(struct long_job *job)
{
    const struct response *r = (struct response *)job;
    return call_all_queued_bytes(r->call) >= LARGE_RESPONSES_QUEUED_MAX &&
           now_ms(r) < r->began_ms + QUEUED_WAIT_MS;
}

static size_t finish(struct long_job *job)
{
    struct response *r = (struct response *)job;
    (void)stream_advance(r->stream); /* Its call may have been cancelled meanwhile. */
    r->call->gateway->front->counters->cold_read_bytes -= r->result.memory->cap;
    size_t bytes = MAX(stream_bytes(r->stream), JOB_TURN_BYTES);
    r->done(r->call, stream_end(r->stream));
    buf_unref(r->result.memory);
    free(r);
    return bytes;
}

void large_responses_add(struct call *call, const struct receipt *source, bool is_lite,
                         const struct bridge_result *result,
                         void (*done)(struct call *call, bool is_delivered))
{
    static const struct long_job_ops ops = {advance, waits_for_network, finish};
    struct response *r = mem_new(1, sizeof *r);
    *r = (struct response){
        .job.ops = &ops, .call = call, .source = source, .is_lite = is_lite, .result = *result, .done = done};
    call->gateway->front->counters->cold_read_bytes += buf_ref(result->memory)->cap;
    job_queue_add(call->gateway->consume->large_responses, source->topic, &r->job);
}
