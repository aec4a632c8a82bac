/* messaging.c - starts the gRPC server, and passes its events to the handlers of the methods; see messaging.h. */
#include "broker/protocols/grpc/messaging.h"

#include <sys/param.h>

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/context/counters.h"
#include "broker/protocols/grpc/ack_wire.h"
#include "broker/protocols/grpc/consume/consume.h"
#include "broker/protocols/grpc/core/bridge.h"
#include "broker/protocols/grpc/core/route_cache.h"
#include "broker/protocols/grpc/core/sessions.h"
#include "broker/protocols/grpc/gossip.h"
#include "broker/protocols/grpc/health_service.h"
#include "broker/protocols/grpc/methods.h"
#include "broker/protocols/grpc/send_wire.h"
#include "broker/protocols/grpc/telemetry.h"
#include "broker/protocols/grpc/transaction.h"
#include "common/base/mem.h"
#include "common/protocol/message.h"
#include "common/runtime/job_queue.h"

/* A request may be this large whatever maxMessageSize is, so that a body over that limit gets its own status. */
#define REQUEST_MAX_BYTES (16u << 20)
_Static_assert(REQUEST_MAX_BYTES > MESSAGE_BODY_MAX + MESSAGE_PROPERTIES_MAX, "the largest message fits");
/* A request that ARENA_SPARE_BYTES cannot hold may use this instead, which holds the largest batch. */
#define LARGE_SPARE_BYTES (32u << 20)

struct messaging {
    struct gateway gateway;
    struct grpc_server *server;
    struct health_service *health;
};

static struct gateway *gateway_of(const struct grpc_call *stream)
{
    struct messaging *messaging = grpc_call_user(stream);
    return &messaging->gateway;
}

static struct health_service *health_of(const struct grpc_call *stream)
{
    const struct messaging *messaging = grpc_call_user(stream);
    return messaging->health;
}

static bool is_stream(struct str path)
{
    const struct method *method = methods_find(path);
    return method && !method->request;
}

static void on_call(struct grpc_call *stream)
{
    struct gateway *gateway = gateway_of(stream);
    const struct method *method = methods_find(grpc_call_path(stream));
    if (!method && health_service_has(grpc_call_path(stream)))
        return;
    metric_add(&gateway->front->counters->grpc_calls, 1);
    if (!method) {
        grpc_call_finish(stream, GRPC_UNIMPLEMENTED, "this broker does not serve the method");
    } else if (!method->request && gateway->stopping) { /* The stream has crossed the shutdown notice. */
        grpc_call_finish(stream, GRPC_UNAVAILABLE, "this broker is shutting down");
    } else if (!method->request) {
        struct call *call = sessions_open_call(gateway, stream, 0);
        if (call)
            method->handle(call);
    }
}

/* Sets call->request, or ends the stream. A large request counts against its connection's limits as it is decoded. */
static void decode(struct call *call, const ProtobufCMessageDescriptor *type, struct str bytes)
{
    bool is_too_large;
    if (type == &mq__send_message_request__descriptor)
        call->request = send_wire_read_usual(&call->arena, bytes);
    else if (type == &mq__ack_message_request__descriptor)
        call->request = ack_wire_read_usual(&call->arena, bytes);
    if (call->request)
        return;
    arena_release(&call->arena);
    call->request = arena_unpack_within(&call->arena, type, bytes, ARENA_SPARE_BYTES, &is_too_large);
    if (is_too_large && call_resize(call, bytes.len + LARGE_SPARE_BYTES)) {
        arena_release(&call->arena);
        call->request = arena_unpack_within(&call->arena, type, bytes, LARGE_SPARE_BYTES, &is_too_large);
        (void)call_resize(call, MIN(call->arena.used_bytes, bytes.len + LARGE_SPARE_BYTES));
    }
    if (is_too_large)
        grpc_call_finish(call->stream, GRPC_RESOURCE_EXHAUSTED,
                         "the request has too many fields: decoding may add 32 MiB, within its connection's "
                         "memory limit");
    else if (!call->request)
        grpc_call_finish(call->stream, GRPC_INTERNAL, "the request is not a valid protobuf message");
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
    if (!method) {
        health_service_handle(health_of(stream), stream, bytes);
        return;
    }
    call = sessions_open_call(gateway_of(stream), stream, len);
    if (!call)
        return;
    decode(call, method->request, bytes);
    if (call->request)
        method->handle(call);
    else
        call_finish(call);
}

static void on_half_close(struct grpc_call *stream)
{
    struct call *call = grpc_call_data(stream);
    if (call)
        telemetry_on_half_close(call);
}

/* A reset or a deadline can overtake a response that its handler has finished. */
static bool has_lost_messages(const struct grpc_call *stream, enum grpc_status status)
{
    if (status != GRPC_CANCELLED && status != GRPC_DEADLINE_EXCEEDED)
        return false;
    const struct method *method = methods_find(grpc_call_path(stream));
    return method && method->request == &mq__receive_message_request__descriptor;
}

static void on_close(struct grpc_call *stream, enum grpc_status status)
{
    if (status != GRPC_OK && status != GRPC_CANCELLED)
        metric_add(&gateway_of(stream)->front->counters->grpc_failures, 1);
    struct call *call = grpc_call_data(stream);
    if (call)
        call_on_close(call);
    else if (has_lost_messages(stream, status))
        sessions_on_lost_response(gateway_of(stream), stream);
    else
        health_service_on_close(health_of(stream), stream);
}

static void on_disconnect(void *user, uint64_t conn_id)
{
    struct messaging *messaging = user;
    sessions_on_disconnect(messaging->gateway.sessions, conn_id);
}

int messaging_open(struct front *front, struct rng *rng, struct dispatch *dispatch, struct pops *pops,
                   struct lite *lite, struct inflater *inflater, struct net_threads *threads,
                   struct messaging **out, struct err *err)
{
    static const struct grpc_ops ops = {on_call,  on_message,    on_half_close,
                                        on_close, on_disconnect, is_stream};
    const struct settings *settings = front->settings;
    if (settings->grpc_port == 0)
        return 0;
    struct messaging *messaging = *out = mem_new(1, sizeof *messaging);
    struct gateway *gateway = &messaging->gateway;
    gateway->front = front;
    gateway->rng = rng;
    gateway->dispatch = dispatch;
    gateway->pops = pops;
    gateway->lite = lite;
    gateway->inflater = inflater;
    gateway->gzip_sends = job_queue_new(front->loop, front->pieces);
    gateway->bridge = bridge_new(gateway);
    gateway->sessions = sessions_new(gateway);
    gateway->on_producer_request = transaction_on_request;
    gateway->gossip = gossip_new(gateway);
    messaging->health = health_service_new(gateway);
    consume_open(gateway);
    struct grpc_server_options options = {.host = settings->listen_host,
                                          .port = (uint16_t)settings->grpc_port,
                                          .ops = &ops,
                                          .user = messaging,
                                          .limits = {.connections_max = (uint32_t)settings->conns_max,
                                                     .message_max_bytes = REQUEST_MAX_BYTES,
                                                     .all_max_bytes = (uint64_t)settings->conns_max_bytes},
                                          .proxy_senders = settings->proxy_senders,
                                          .tls = &settings->tls,
                                          .may_self_sign = !settings_authenticates(settings),
                                          .threads = threads};
    int rc = grpc_server_open(front->loop, &options, &messaging->server, err);
    return rc != 0 ? err_set(err, rc, "grpcServerPort: %s", err->text) : 0;
}

bool messaging_on_relay(struct messaging *messaging, uint64_t ticket, const struct dl_relay *relay)
{
    return messaging && gossip_on_relay(messaging->gateway.gossip, ticket, relay);
}

void messaging_drain(struct messaging *messaging)
{
    if (!messaging || messaging->gateway.stopping)
        return;
    messaging->gateway.stopping = true;
    grpc_server_drain(messaging->server);
    health_service_stop(messaging->health);
    consume_stop(&messaging->gateway);
    sessions_end_streams(messaging->gateway.sessions);
}

bool messaging_owes_responses(const struct messaging *messaging)
{
    if (!messaging)
        return false;
    struct grpc_stats stats = grpc_server_stats(messaging->server);
    return stats.calls > 0 || stats.draining > 0 || stats.unsent_bytes > 0;
}

void messaging_close(struct messaging *messaging)
{
    if (!messaging)
        return;
    messaging->gateway.stopping = true;
    grpc_server_free(messaging->server);
    messaging->server = NULL;
    consume_stop(&messaging->gateway);
    job_queue_flush(messaging->gateway.gzip_sends);
    sessions_close_all(messaging->gateway.sessions);
    bridge_drain(messaging->gateway.bridge);
    ENSURE(messaging->gateway.calls == 0);
}

void messaging_free(struct messaging *messaging)
{
    if (!messaging)
        return;
    consume_close(&messaging->gateway);
    job_queue_free(messaging->gateway.gzip_sends);
    health_service_free(messaging->health);
    route_cache_free(&messaging->gateway);
    gossip_free(messaging->gateway.gossip);
    sessions_free(messaging->gateway.sessions);
    bridge_free(messaging->gateway.bridge);
    pool_release(&messaging->gateway.call_records);
    pool_release(&messaging->gateway.arena_blocks);
    free(messaging);
}

struct messaging_stats messaging_stats(const struct messaging *messaging)
{
    if (!messaging)
        return (struct messaging_stats){0};
    return (struct messaging_stats){grpc_server_stats(messaging->server).connections,
                                    sessions_count(messaging->gateway.sessions), messaging->gateway.calls};
}
