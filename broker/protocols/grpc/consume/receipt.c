/* receipt.c - builds and addresses the requests about one delivery; see receipt.h. */
#include "broker/protocols/grpc/consume/receipt.h"

#include "broker/pipeline/config/settings.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

static void begin(struct receipt_request *request, int32_t code, const struct receipt *receipt)
{
    struct remoting_out *out = &request->out;
    struct str handle = receipt->handle_text;
    if (handle.len == 0)
        handle = (struct str){request->handle, pop_handle_format(&receipt->handle, request->handle)};
    bridge_begin(out, code);
    remoting_put_str(out, "consumerGroup", receipt->group);
    remoting_put_str(out, "topic", receipt->topic);
    remoting_put_i64(out, "queueId", receipt->handle.queue_id);
    remoting_put_i64(out, "offset", (int64_t)receipt->handle.offset);
    remoting_put_str(out, "extraInfo", handle);
    if (receipt->lite_topic.len > 0)
        remoting_put_str(out, FIELD_LITE_TOPIC, receipt->lite_topic);
}

void receipt_begin_ack(struct receipt_request *request, const struct receipt *receipt)
{
    begin(request, ACK_MESSAGE, receipt);
}

void receipt_begin_change(struct receipt_request *request, const struct receipt *receipt,
                          int64_t invisible_ms)
{
    begin(request, CHANGE_MESSAGE_INVISIBLETIME, receipt);
    remoting_put_i64(&request->out, "invisibleTime", invisible_ms);
}

void receipt_send_for(struct session *session, const struct receipt *receipt, struct receipt_request *request,
                      bridge_fn done, void *arg)
{
    if (receipt->address)
        route_send_for(session, receipt->address, &request->out, STR(""), done, arg);
    else
        bridge_send_for(session, &request->out, STR(""), done, arg);
}

bool receipt_is_refused(const struct remoting_cmd *response)
{
    return response->code == RC_INVALID_PARAMETER || response->code == RC_MESSAGE_ILLEGAL ||
           response->code == RC_NO_MESSAGE;
}

bool receipt_is_local(const struct gateway *gateway, struct str broker)
{
    return str_is(broker, gateway->front->settings->broker_name);
}

const struct route_group *receipt_find_group(const struct route *route, struct str broker)
{
    for (uint32_t i = 0; i < route->count; i++)
        if (str_is(broker, route->groups[i].broker->name))
            return &route->groups[i];
    return NULL;
}
