/*
 * lite_sync.c - the subscriptions of lite consumers.
 *
 * Some SDKs send SyncLiteSubscription only to their access point, so it goes to every broker group of the parent topic.
 * Others send it to each group themselves, which is harmless because every action can be repeated.
 */
#include "broker/protocols/grpc/consume/internal.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "common/base/mem.h"
#include "common/json/json_put.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

#define BODY_MAX_BYTES \
    (8u << 20) /* This limits the JSON body, and holds more than 100,000 of the longest names. */

/* It lies in the call's arena. */
struct sync {
    struct call *call;
    struct receipt names;
    uint32_t unanswered;
    Mq__Status *status; /* The first failure, or OK. */
};

static void write_offset_option(struct jw *w, const Mq__OffsetOption *option)
{
    static const char *const TYPES[] = {NULL, "POLICY", "OFFSET", "TAIL_N", "TIMESTAMP"};
    bool is_policy = option->offset_type_case == MQ__OFFSET_OPTION__OFFSET_TYPE_POLICY;
    jw_put_object(w, "offsetOption");
    jw_put_cstr(w, "type", TYPES[option->offset_type_case]);
    jw_key(w, "value");
    /* The three numbers share their place in the union. */
    jw_i64(w, is_policy ? (int64_t)option->policy : option->offset);
    jw_end_object(w);
}

/* Returns the body of a LITE_SUBSCRIPTION_CTL, or NULL if it is too large. */
static struct buf *new_body(const struct session *session, const struct receipt *names,
                            const Mq__SyncLiteSubscriptionRequest *request)
{
    static const char *const ACTIONS[] = {"PARTIAL_ADD", "PARTIAL_REMOVE", "COMPLETE_ADD", "COMPLETE_REMOVE"};
    struct bld body = bld_of(BODY_MAX_BYTES);
    struct jw w = jw_of(&body);
    jw_object(&w);
    jw_put_array(&w, "subscriptionSet");
    jw_object(&w);
    jw_put_cstr(&w, "action", ACTIONS[request->action]);
    jw_put_cstr(&w, "clientId", session->client_id);
    jw_put_str(&w, "group", names->group);
    jw_put_str(&w, "topic", names->topic);
    jw_put_array(&w, "liteTopicSet");
    for (size_t i = 0; i < request->n_lite_topic_set; i++)
        jw_cstr(&w, request->lite_topic_set[i]);
    jw_end_array(&w);
    const Mq__OffsetOption *option = request->offset_option;
    if (request->action == MQ__LITE_SUBSCRIPTION_ACTION__PARTIAL_ADD && option &&
        option->offset_type_case != MQ__OFFSET_OPTION__OFFSET_TYPE__NOT_SET)
        write_offset_option(&w, option);
    jw_end_object(&w);
    jw_end_array(&w);
    jw_end_object(&w);
    return bld_take(&body);
}

static Mq__Status *status_of_sync(const struct sync *sync, const struct remoting_cmd *response)
{
    struct call *call = sync->call;
    Mq__Status *status = status_of_response(&call->arena, response);
    if (response->code == RC_INVALID_PARAMETER && strstr(status->message, ATTR_LITE_BIND_TOPIC))
        return status_new(&call->arena, MQ__CODE__ILLEGAL_TOPIC, "%s", status->message);
    return status;
}

static void on_response(void *arg, const struct remoting_cmd *response)
{
    struct sync *sync = arg;
    if (sync->status->code == MQ__CODE__OK)
        sync->status = status_of_sync(sync, response);
    if (--sync->unanswered == 0)
        call_respond_status(sync->call, sync->status);
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    struct sync *sync = call->data;
    if (!route) {
        call_respond_status(call, failure);
        return;
    }
    struct buf *body = new_body(call->session, &sync->names, call->request);
    if (!body) {
        call_fail(call, MQ__CODE__LITE_SUBSCRIPTION_QUOTA_EXCEEDED, "the names have more than %u bytes",
                  BODY_MAX_BYTES);
        return;
    }
    sync->unanswered = route->count;
    for (uint32_t i = 0; i < route->count; i++) {
        struct remoting_out out;
        bridge_begin(&out, LITE_SUBSCRIPTION_CTL);
        route_send(call, &route->groups[i], &out, buf_str(body), on_response, sync);
    }
    buf_unref(body);
}

void consume_sync_lite_subscription(struct call *call)
{
    const Mq__SyncLiteSubscriptionRequest *request = call->request;
    struct sync *sync = arena_new(&call->arena, 1, sizeof *sync);
    *sync = (struct sync){.call = call, .status = status_ok()};
    call->data = sync;
    if (!consumer_check_names(call, request->group, request->topic, &sync->names))
        return;
    if ((uint32_t)request->action > MQ__LITE_SUBSCRIPTION_ACTION__COMPLETE_REMOVE) {
        call_fail(call, MQ__CODE__BAD_REQUEST, "action %d is unknown", (int)request->action);
        return;
    }
    for (size_t i = 0; i < request->n_lite_topic_set; i++) {
        Mq__Status *failure = resource_lite_topic(&call->arena, str_of(request->lite_topic_set[i]));
        if (failure) {
            call_respond_status(call, failure);
            return;
        }
    }
    lite_sync_remember(call->session, sync->names.group, sync->names.topic);
    route_query(call, sync->names.topic, NULL, on_route);
}

void lite_sync_remember(struct session *session, struct str group, struct str topic)
{
    struct consumer *consumer = consumer_of(session);
    free(consumer->lite_group);
    free(consumer->lite_topic);
    consumer->lite_group = mem_copy(group.p, group.len);
    consumer->lite_topic = mem_copy(topic.p, topic.len);
}

void lite_sync_remove_all(struct session *session, struct str group, struct str topic)
{
    Mq__SyncLiteSubscriptionRequest request = MQ__SYNC_LITE_SUBSCRIPTION_REQUEST__INIT;
    request.action = MQ__LITE_SUBSCRIPTION_ACTION__COMPLETE_REMOVE;
    struct buf *body = new_body(session, &(struct receipt){.group = group, .topic = topic}, &request);
    struct remoting_out out;
    bridge_begin(&out, LITE_SUBSCRIPTION_CTL);
    bridge_send_for(session, &out, buf_str(body), NULL, NULL);
    buf_unref(body);
}

bool lite_sync_on_request(struct session *session, const struct remoting_cmd *request)
{
    if (request->code != NOTIFY_UNSUBSCRIBE_LITE)
        return false;
    struct arena arena = {0};
    Mq__NotifyUnsubscribeLiteCommand notice = MQ__NOTIFY_UNSUBSCRIBE_LITE_COMMAND__INIT;
    notice.lite_topic = values_string(&arena, remoting_str(request, FIELD_LITE_TOPIC));
    Mq__TelemetryCommand command = MQ__TELEMETRY_COMMAND__INIT;
    command.status = status_ok();
    command.command_case = MQ__TELEMETRY_COMMAND__COMMAND_NOTIFY_UNSUBSCRIBE_LITE_COMMAND;
    command.notify_unsubscribe_lite_command = &notice;
    session_push(session, &command);
    arena_release(&arena);
    return true;
}
