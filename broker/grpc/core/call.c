/* call.c - keeps the call of a stream of the transport, and encodes its responses; see call.h. */
#include "broker/grpc/core/call.h"

#include <stdarg.h>
#include <stdio.h>

#include "broker/context/counters.h"
#include "broker/grpc/core/status.h"
#include "broker/grpc/core/usage.h"
#include "common/base/mem.h"
#include "common/grpc/grpc_server.h"

#define SMALL_RESPONSE_BYTES 2048u /* A response up to this size is encoded on the stack. */

static void send_message(struct grpc_call *stream, const ProtobufCMessage *message)
{
    uint8_t small[SMALL_RESPONSE_BYTES];
    size_t len = protobuf_c_message_get_packed_size(message);
    uint8_t *bytes = len <= sizeof small ? small : mem_resize(NULL, len, 1);
    grpc_call_send(stream, bytes, protobuf_c_message_pack(message, bytes));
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
    send_message(stream, &response.base);
    grpc_call_finish(stream, GRPC_OK, NULL);
}

struct call *call_new(struct session *session, struct grpc_call *stream, size_t request_bytes)
{
    struct gateway *gateway = session->gateway;
    struct call *call = mem_new(1, sizeof *call);
    call->gateway = gateway;
    call->session = session;
    call->stream = stream;
    call->held_bytes = request_bytes;
    call->deadline_ms = grpc_call_deadline_ms(stream);
    if (gateway->front->admission)
        credential_read(grpc_call_metadata(stream, "authorization"),
                        grpc_call_metadata(stream, "x-mq-date-time"), &call->credential);
    grpc_call_set_data(stream, call);
    gateway->calls++;
    return call;
}

bool call_resize(struct call *call, size_t bytes)
{
    if (!usage_resize(call->session, call->held_bytes, bytes))
        return false;
    call->held_bytes = bytes;
    return true;
}

void call_on_close(struct call *call)
{
    call->stream = NULL;
    call->cancelled = true;
    if (call->on_cancel)
        call->on_cancel(call);
}

bool call_write(struct call *call, const ProtobufCMessage *response)
{
    if (!call->stream || !grpc_call_is_open(call->stream))
        return false;
    send_message(call->stream, response);
    return grpc_call_is_open(call->stream);
}

void call_end(struct call *call)
{
    if (call->stream) {
        grpc_call_set_data(call->stream, NULL);
        grpc_call_finish(call->stream, GRPC_OK, NULL);
    }
    call->stream = NULL;
    call->cancelled = true;
}

void call_finish(struct call *call)
{
    call_end(call);
    call->gateway->calls--;
    usage_release(call->session, call->held_bytes);
    arena_release(&call->arena);
    free(call);
}

void call_respond(struct call *call, const ProtobufCMessage *response)
{
    (void)call_write(call, response);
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
