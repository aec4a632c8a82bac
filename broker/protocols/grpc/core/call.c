/* call.c - keeps the call of a stream of the transport, and encodes its responses; see call.h. */
#include "broker/protocols/grpc/core/call.h"

#include <stdarg.h>
#include <stdio.h>
#include <sys/param.h>

#include "broker/pipeline/context/counters.h"
#include "broker/protocols/grpc/core/session_table.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/usage.h"
#include "common/base/mem.h"

#define SMALL_RESPONSE_BYTES 2048u /* A response up to this size is encoded on the stack. */

static void send_message(struct grpc_call *stream, const ProtobufCMessage *message, bool is_last)
{
    uint8_t small[SMALL_RESPONSE_BYTES];
    size_t len = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = len <= sizeof small ? small : mem_resize(NULL, len, 1);
    (is_last ? grpc_call_respond : grpc_call_send)(stream, bytes, protobuf_c_message_pack(message, bytes));
    if (bytes != small)
        free(bytes);
}

void call_refuse_stream(const struct gateway *gateway, struct grpc_call *stream, Mq__Code code, char *text)
{
    Mq__Status status = MQ__STATUS__INIT;
    Mq__StatusResponse response = MQ__STATUS_RESPONSE__INIT;
    status.code = code;
    status.message = text;
    response.status = &status;
    metric_add(&gateway->front->counters->grpc_failures, 1);
    send_message(stream, &response.base, true);
}

/* Envoy ends a call when its route's timeout has passed, 15 s by default, and announces that time in a header. */
static uint64_t deadline_of(const struct gateway *gateway, const struct grpc_call *stream)
{
    uint64_t deadline_ms = grpc_call_deadline_ms(stream);
    int64_t timeout_ms;
    struct str text = grpc_call_metadata(stream, "x-envoy-expected-rq-timeout-ms");
    if (text.len == 0 || !str_to_i64(text, &timeout_ms) || timeout_ms <= 0)
        return deadline_ms;
    return MIN(deadline_ms, loop_now_ms(gateway->front->loop) + (uint64_t)timeout_ms);
}

struct call *call_new(struct session *session, struct grpc_call *stream, const struct credential *credential,
                      size_t request_bytes)
{
    struct gateway *gateway = session->gateway;
    struct call *call = pool_take(&gateway->call_records, sizeof *call);
    *call = (struct call){.gateway = gateway,
                          .session = session,
                          .arena.pool = &gateway->arena_blocks,
                          .deadline_ms = deadline_of(gateway, stream),
                          .credential = *credential,
                          .stream = stream,
                          .conn = session->conn,
                          .held_bytes = request_bytes};
    usage_add(session, call->conn, request_bytes);
    session->awaited_calls++;
    session->seen_ms = loop_now_ms(gateway->front->loop);
    grpc_call_set_data(stream, call);
    gateway->calls++;
    return call;
}

bool call_resize(struct call *call, size_t bytes)
{
    if (!usage_resize(call->gateway->sessions, call->conn, call->held_bytes, bytes))
        return false;
    call->held_bytes = bytes;
    return true;
}

bool call_is_alone(const struct call *call)
{
    return !call->conn->is_multiplexed;
}

static void drop_stream(struct call *call)
{
    call->stream = NULL;
    call->cancelled = true;
    call->session->awaited_calls--;
    call->session->seen_ms = loop_now_ms(call->gateway->front->loop);
}

void call_on_close(struct call *call)
{
    /* A proxy that gives each call a connection cancels a call by closing that one, which loses no other response. */
    if (!call_is_alone(call) && !conn_is_open(grpc_call_conn(call->stream))) {
        call->conn->is_broken = true;
        call->session->broken_ms = loop_now_ms(call->gateway->front->loop);
    }
    drop_stream(call);
    if (call->on_cancel)
        call->on_cancel(call);
}

bool call_write(struct call *call, const ProtobufCMessage *response)
{
    if (!call->stream || !grpc_call_is_open(call->stream))
        return false;
    send_message(call->stream, response, false);
    return grpc_call_is_open(call->stream);
}

bool call_write_parts(struct call *call, grpc_encode_fn encode, const struct str *parts, size_t count,
                      size_t bytes)
{
    if (call->stream)
        grpc_call_send_parts(call->stream, encode, parts, count, bytes);
    return call->stream && grpc_call_is_open(call->stream);
}

uint64_t call_all_queued_bytes(const struct call *call)
{
    return call->stream ? grpc_call_all_queued_bytes(call->stream) : 0;
}

void call_end(struct call *call)
{
    if (call->stream) {
        grpc_call_set_data(call->stream, NULL);
        grpc_call_finish(call->stream, GRPC_OK, NULL);
        drop_stream(call);
    }
}

void call_finish(struct call *call)
{
    call_end(call);
    call->gateway->calls--;
    usage_release(call->session, call->conn, call->held_bytes);
    arena_release(&call->arena);
    pool_give(&call->gateway->call_records, call, sizeof *call);
}

void call_respond(struct call *call, const ProtobufCMessage *response)
{
    if (call->stream && grpc_call_is_open(call->stream))
        send_message(call->stream, response, true);
    call_finish(call);
}

void call_respond_encoded(struct call *call, struct str response)
{
    if (call->stream)
        grpc_call_respond(call->stream, response.p, response.len);
    call_finish(call);
}

void call_respond_status(struct call *call, Mq__Status *status)
{
    Mq__StatusResponse response = MQ__STATUS_RESPONSE__INIT;
    response.status = status;
    if (status->code != MQ__CODE__OK && status->code != MQ__CODE__MESSAGE_NOT_FOUND)
        metric_add(&call->gateway->front->counters->grpc_failures, 1);
    call_respond(call, &response.base);
}

void call_fail(struct call *call, Mq__Code code, const char *fmt, ...)
{
    char text[ERR_TEXT_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(text, sizeof text, fmt, args);
    va_end(args);
    call_respond_status(call, status_new(&call->arena, code, "%s", text));
}
