/* recall_message.c - passes RecallMessage to the group that stores the message; SDKs send it to their access point. */
#include "broker/messaging/delay/recall.h"
#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/route.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/methods.h"
#include "common/protocol/codes.h"

struct recall {
    struct str topic, broker;
};

static void on_recalled(void *arg, const struct remoting_cmd *recalled)
{
    struct call *call = arg;
    if (recalled->code != RC_SUCCESS) {
        call_respond_status(call, status_of_response(&call->arena, recalled));
        return;
    }
    Mq__RecallMessageResponse response = MQ__RECALL_MESSAGE_RESPONSE__INIT;
    response.status = status_ok();
    response.message_id = values_string(&call->arena, remoting_str(recalled, "msgId"));
    call_respond(call, &response.base);
}

static void submit(struct call *call, const struct route_group *group)
{
    const Mq__RecallMessageRequest *request = call->request;
    const struct recall *recall = call->data;
    struct remoting_out out;
    bridge_begin(&out, RECALL_MESSAGE);
    remoting_put_str(&out, "topic", recall->topic);
    remoting_put_str(&out, "recallHandle", str_of(request->recall_handle));
    route_send(call, group, &out, STR(""), on_recalled, call);
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    const struct recall *recall = call->data;
    if (!route) {
        call_respond_status(call, failure);
        return;
    }
    for (uint32_t i = 0; i < route->count; i++) {
        if (str_is(recall->broker, route->groups[i].broker->name)) {
            submit(call, &route->groups[i]);
            return;
        }
    }
    call_fail(call, MQ__CODE__BAD_REQUEST,
              "the recall handle names broker %s, which is down or lacks topic %s", recall->broker.p,
              recall->topic.p);
}

void recall_message_handle(struct call *call)
{
    const Mq__RecallMessageRequest *request = call->request;
    struct recall *recall = call->data = arena_new(&call->arena, 1, sizeof *recall);
    Mq__Status *failure = resource_topic(call, request->topic, &recall->topic);
    if (failure) {
        call_respond_status(call, failure);
        return;
    }
    char text[RECALL_TEXT_MAX];
    struct recall_handle handle;
    /* The local group also explains what is wrong with a handle that cannot be read. */
    if (recall_handle_read(str_of(request->recall_handle), text, &handle) != 0 ||
        str_is(handle.broker, call->gateway->front->settings->broker_name)) {
        submit(call, &(struct route_group){.is_local = true});
        return;
    }
    recall->broker = str_of(arena_copy(&call->arena, handle.broker));
    route_query(call, recall->topic, NULL, on_route);
}
