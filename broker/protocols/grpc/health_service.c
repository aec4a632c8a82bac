/* health_service.c - answers Check, and tells the callers of Watch each change; see health_service.h. */
#include "broker/protocols/grpc/health_service.h"

#include "broker/pipeline/config/settings.h"
#include "broker/pipeline/request/gate.h"
#include "broker/protocols/grpc/core/arena.h"
#include "broker/protocols/grpc/methods.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "proto/messaging.pb-c.h"

#define CHECK_PATH "/grpc.health.v1.Health/Check"
#define WATCH_PATH "/grpc.health.v1.Health/Watch"
#define PERIOD_MS  250u /* The replica's state is looked at this often. */

/* The transport's limits on calls and their memory also limit the watchers. */
struct watcher {
    uint64_t id;
    struct grpc_call *stream;
    bool is_known; /* It names a service that this broker has. */
    UT_hash_handle hh;
};

struct health_service {
    const struct gateway *gateway;
    struct watcher *watchers;
    uint64_t serving_until_ms;
    Mq__ServingStatus status;
    struct timer timer;
};

static void write_status(struct grpc_call *stream, Mq__ServingStatus status)
{
    Mq__HealthCheckResponse response = MQ__HEALTH_CHECK_RESPONSE__INIT;
    uint8_t bytes[2 * sizeof(uint64_t)];
    response.status = status;
    grpc_call_send(stream, bytes, protobuf_c_message_pack(&response.base, bytes));
}

static bool can_serve(const struct front *front)
{
    const struct gate_role *role = gate_role(front->gate);
    if (role->leader == DL_NOBODY || role->leader == front->self)
        return role->serving;
    struct dl_node_status status;
    dl_node_status(front->node, &status);
    return status.core.joined && !status.replaying &&
           front->transport->is_up(front->transport->impl, role->leader);
}

static void update(struct health_service *service)
{
    const struct front *front = service->gateway->front;
    uint64_t now_ms = loop_now_ms(front->loop);
    if (service->gateway->stopping || front->stopped)
        service->serving_until_ms = 0;
    else if (can_serve(front))
        service->serving_until_ms = now_ms + PERIOD_MS + (uint64_t)front->settings->park_send_ms;
    Mq__ServingStatus status =
        now_ms < service->serving_until_ms ? MQ__SERVING_STATUS__SERVING : MQ__SERVING_STATUS__NOT_SERVING;
    if (status == service->status)
        return;
    service->status = status;
    for (const struct watcher *watcher = service->watchers; watcher; watcher = watcher->hh.next)
        if (watcher->is_known)
            write_status(watcher->stream, status);
}

static void on_timer(void *arg)
{
    struct health_service *service = arg;
    update(service);
    timer_start(&service->timer, PERIOD_MS);
}

static void end_watch(struct grpc_call *stream)
{
    grpc_call_finish(stream, GRPC_UNAVAILABLE, "this broker is shutting down");
}

static void watch(struct health_service *service, struct grpc_call *stream, bool is_known)
{
    write_status(stream, is_known ? service->status : MQ__SERVING_STATUS__SERVICE_UNKNOWN);
    struct watcher *watcher = mem_new(1, sizeof *watcher);
    *watcher = (struct watcher){.id = grpc_call_id(stream), .stream = stream, .is_known = is_known};
    HASH_ADD(hh, service->watchers, id, sizeof watcher->id, watcher);
    if (service->gateway->stopping)
        end_watch(stream);
}

bool health_service_has(struct str path)
{
    return str_is(path, CHECK_PATH) || str_is(path, WATCH_PATH);
}

void health_service_handle(struct health_service *service, struct grpc_call *stream, struct str request)
{
    struct arena arena = {0};
    const Mq__HealthCheckRequest *check =
        (const Mq__HealthCheckRequest *)arena_unpack(&arena, &mq__health_check_request__descriptor, request);
    bool is_known = check && (check->service[0] == '\0' || strcmp(check->service, METHODS_SERVICE) == 0);
    update(service);
    if (!check) {
        grpc_call_finish(stream, GRPC_INTERNAL, "the request is not a valid protobuf message");
    } else if (str_is(grpc_call_path(stream), WATCH_PATH)) {
        watch(service, stream, is_known);
    } else if (is_known) {
        write_status(stream, service->status);
        grpc_call_finish(stream, GRPC_OK, NULL);
    } else {
        grpc_call_finish(stream, GRPC_NOT_FOUND, "the only service is " METHODS_SERVICE);
    }
    arena_release(&arena);
}

void health_service_on_close(struct health_service *service, const struct grpc_call *stream)
{
    uint64_t id = grpc_call_id(stream);
    struct watcher *watcher;
    HASH_FIND(hh, service->watchers, &id, sizeof id, watcher);
    if (!watcher)
        return;
    HASH_DEL(service->watchers, watcher);
    free(watcher);
}

void health_service_stop(struct health_service *service)
{
    update(service);
    for (const struct watcher *watcher = service->watchers; watcher; watcher = watcher->hh.next)
        end_watch(watcher->stream);
}

struct health_service *health_service_new(const struct gateway *gateway)
{
    struct health_service *service = mem_new(1, sizeof *service);
    service->gateway = gateway;
    timer_init(&service->timer, gateway->front->loop, on_timer, service);
    timer_start(&service->timer, PERIOD_MS);
    return service;
}

void health_service_free(struct health_service *service)
{
    ENSURE(!service->watchers);
    timer_release(&service->timer);
    free(service);
}
