/* messaging.c - starts the gRPC server, and passes its events to the handlers of the methods; see messaging.h. */
#include "broker/grpc/messaging.h"

#include "broker/config/settings.h"
#include "broker/context/counters.h"
#include "broker/grpc/consume/consume.h"
#include "broker/grpc/core/bridge.h"
#include "broker/grpc/core/sessions.h"
#include "broker/grpc/methods.h"
#include "broker/grpc/telemetry.h"
#include "broker/grpc/transaction.h"
#include "common/base/mem.h"
#include "common/protocol/message.h"

/* A request may be this large whatever maxMessageSize is, so that a body over that limit gets its own status. */
#define REQUEST_MAX_BYTES (16u << 20)
_Static_assert(REQUEST_MAX_BYTES > MESSAGE_BODY_MAX + MESSAGE_PROPERTIES_MAX, "the largest message fits");

struct messaging {
    struct gateway gateway;
    struct grpc_server *server;
};

static struct gateway *gateway_of(const struct grpc_call *stream)
{
    struct messaging *messaging = grpc_call_user(stream);
    return &messaging->gateway;
}

static void on_call(struct grpc_call *stream)
{
    struct gateway *gateway = gateway_of(stream);
    const struct method *method = methods_find(grpc_call_path(stream));
    metric_add(&gateway->front->counters->grpc_calls, 1);
    if (!method) {
        grpc_call_finish(stream, GRPC_UNIMPLEMENTED, "this broker does not serve the method");
    } else if (!method->request) {
        grpc_call_accept_stream(stream);
        struct call *call = sessions_open_call(gateway, stream, 0);
        if (call)
            method->handle(call);
    }
}

static void on_message(struct grpc_call *stream, const uint8_t *message, size_t len)
{
    struct str bytes = {(const char *)message, len};
    struct call *call = grpc_call_data(stream);
    if (call) { /* Only a Telemetry stream has its call before the first message. */
        telemetry_on_message(call, bytes);
        return;
    }
    const struct method *method = methods_find(grpc_call_path(stream));
    call = sessions_open_call(gateway_of(stream), stream, len);
    if (!call)
        return;
    call->request = arena_unpack(&call->arena, method->request, bytes);
    if (call->request) {
        method->handle(call);
        return;
    }
    grpc_call_finish(stream, GRPC_INTERNAL,
                     "the request is not a valid protobuf message, or has too many fields");
    call_finish(call);
}

static void on_half_close(struct grpc_call *stream)
{
    struct call *call = grpc_call_data(stream);
    if (call)
        telemetry_on_half_close(call);
}

static void on_close(struct grpc_call *stream, enum grpc_status status)
{
    if (status != GRPC_OK && status != GRPC_CANCELLED)
        metric_add(&gateway_of(stream)->front->counters->grpc_failures, 1);
    struct call *call = grpc_call_data(stream);
    if (call)
        call_on_close(call);
}

static void on_disconnect(void *user, uint64_t conn_id)
{
    struct messaging *messaging = user;
    sessions_on_disconnect(messaging->gateway.sessions, conn_id);
}

int messaging_open(struct front *front, struct net_threads *threads, struct messaging **out, struct err *err)
{
    static const struct grpc_ops ops = {on_call, on_message, on_half_close, on_close, on_disconnect};
    const struct settings *settings = front->settings;
    if (settings->grpc_port == 0)
        return 0;
    struct messaging *messaging = *out = mem_new(1, sizeof *messaging);
    struct gateway *gateway = &messaging->gateway;
    gateway->front = front;
    gateway->bridge = bridge_new(gateway);
    gateway->sessions = sessions_new(gateway);
    gateway->on_producer_request = transaction_on_request;
    consume_open(gateway);
    struct grpc_server_options options = {.host = settings->listen_host,
                                          .port = (uint16_t)settings->grpc_port,
                                          .ops = &ops,
                                          .user = messaging,
                                          .limits = {.connections_max = (uint32_t)settings->conns_max,
                                                     .message_max_bytes = REQUEST_MAX_BYTES,
                                                     .all_max_bytes = (uint64_t)settings->conns_max_bytes},
                                          .tls = &settings->tls,
                                          .may_self_sign = !settings_authenticates(settings),
                                          .threads = threads};
    int rc = grpc_server_open(front->loop, &options, &messaging->server, err);
    return rc != 0 ? err_set(err, rc, "grpcServerPort: %s", err->text) : 0;
}

void messaging_drain(struct messaging *messaging)
{
    if (!messaging || messaging->gateway.stopping)
        return;
    messaging->gateway.stopping = true;
    grpc_server_drain(messaging->server);
    consume_stop(&messaging->gateway);
    sessions_end_streams(messaging->gateway.sessions);
}

bool messaging_owes_responses(const struct messaging *messaging)
{
    if (!messaging)
        return false;
    struct grpc_stats stats = grpc_server_stats(messaging->server);
    return stats.calls > 0 || stats.unsent_bytes > 0;
}

void messaging_close(struct messaging *messaging)
{
    if (!messaging)
        return;
    messaging->gateway.stopping = true;
    grpc_server_free(messaging->server);
    messaging->server = NULL;
    bridge_drain(messaging->gateway.bridge);
    ENSURE(messaging->gateway.calls == 0);
}

void messaging_free(struct messaging *messaging)
{
    if (!messaging)
        return;
    consume_close(&messaging->gateway);
    sessions_free(messaging->gateway.sessions);
    bridge_free(messaging->gateway.bridge);
    free(messaging);
}

struct messaging_stats messaging_stats(const struct messaging *messaging)
{
    if (!messaging)
        return (struct messaging_stats){0};
    return (struct messaging_stats){grpc_server_stats(messaging->server).connections,
                                    sessions_count(messaging->gateway.sessions), messaging->gateway.calls};
}
