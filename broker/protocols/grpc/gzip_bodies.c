/* gzip_bodies.c - the job of one send; see gzip_bodies.h. */
#include "broker/protocols/grpc/gzip_bodies.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/protocol/compress.h"
#include "common/runtime/job_queue.h"

/* It lies in the call's arena. */
struct gzip_send {
    struct long_job job;
    struct call *call;
    void (*next)(struct call *call);
    size_t plain_count;          /* So many messages are done. */
    struct inflation *inflation; /* The next one is partly inflated, or this is NULL. */
    size_t max_bytes, inflated_bytes;
    int rc;
};

static bool is_compressed(const Mq__Message *message)
{
    return message->system_properties && message->system_properties->body_encoding == MQ__ENCODING__GZIP &&
           message->body.len > 0;
}

/* Returns the result of inflation_run. */
static int inflate_body(struct gzip_send *send, Mq__Message *message, int64_t *budget_bytes)
{
    if (!send->inflation)
        send->inflation =
            inflation_new(SYS_COMPRESSED, values_str(message->body), send->max_bytes - send->inflated_bytes);
    struct buf *plain;
    int rc = inflation_run(send->inflation, budget_bytes, &plain);
    if (rc != 0)
        return rc;
    inflation_free(send->inflation);
    send->inflation = NULL;
    *budget_bytes -= JOB_MIN_BYTES;
    message->body =
        (ProtobufCBinaryData){plain->len, (uint8_t *)arena_copy(&send->call->arena, buf_str(plain))};
    message->system_properties->body_encoding = MQ__ENCODING__IDENTITY;
    send->inflated_bytes += plain->len;
    buf_unref(plain);
    return 0;
}

static bool advance(struct long_job *job)
{
    struct gzip_send *send = (struct gzip_send *)job;
    const Mq__SendMessageRequest *request = send->call->request;
    int64_t budget_bytes = JOB_STEP_BYTES;
    for (; send->plain_count < request->n_messages && !send->call->cancelled; send->plain_count++) {
        Mq__Message *message = request->messages[send->plain_count];
        send->rc = is_compressed(message) ? inflate_body(send, message, &budget_bytes) : 0;
        if (send->rc != 0)
            return send->rc != ERR_AGAIN;
    }
    return true;
}

static size_t finish(struct long_job *job)
{
    struct gzip_send *send = (struct gzip_send *)job;
    struct call *call = send->call;
    const Mq__SendMessageRequest *request = call->request;
    size_t bytes = MAX(call->held_bytes, send->inflated_bytes);
    inflation_free(send->inflation);
    if (call->cancelled)
        call_finish(call);
    else if (send->rc == ERR_TOO_LARGE)
        call_fail(call, MQ__CODE__MESSAGE_BODY_TOO_LARGE, "the %s is over maxMessageSize (%zu bytes)",
                  request->n_messages > 1 ? "batch" : "body", send->max_bytes);
    else if (send->rc != 0)
        call_fail(call, MQ__CODE__MESSAGE_CORRUPTED,
                  "the body is labelled GZIP, but is neither gzip nor zlib");
    else if (!call_resize(call, bytes))
        call_fail(call, MQ__CODE__TOO_MANY_REQUESTS,
                  "this connection's unfinished calls use too much memory");
    else
        send->next(call);
    return bytes;
}

static bool has_compressed_body(const Mq__SendMessageRequest *request)
{
    for (size_t i = 0; i < request->n_messages; i++)
        if (is_compressed(request->messages[i]))
            return true;
    return false;
}

void gzip_bodies_inflate(struct call *call, void (*next)(struct call *call))
{
    static const struct long_job_ops ops = {.advance = advance, .finish = finish};
    struct str key = {(const char *)&call->session->handle.id, sizeof call->session->handle.id};
    if (!has_compressed_body(call->request) && !job_queue_has(call->gateway->gzip_sends, key)) {
        next(call);
        return;
    }
    struct gzip_send *send = arena_new(&call->arena, 1, sizeof *send);
    *send = (struct gzip_send){.job.ops = &ops,
                               .call = call,
                               .next = next,
                               .max_bytes = (size_t)call->gateway->front->settings->max_message_bytes};
    job_queue_add(call->gateway->gzip_sends, key, &send->job);
}
