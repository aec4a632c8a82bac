/* wire.c - writes the fields that common/protocol/pop.h and lite.h describe; see wire.h. */
#include "broker/messaging/pop/wire.h"

#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/lite.h"

static void put_if_true(struct remoting_out *out, const char *key, bool value)
{
    if (value)
        remoting_put_bool(out, key, true);
}

static void put_if_any(struct remoting_out *out, const char *key, struct str value)
{
    if (value.len > 0)
        remoting_put_str(out, key, value);
}

void pop_put_fields(const struct pop_request *request, struct remoting_out *out)
{
    ENSURE(request->kind == POP_TAKE && !request->is_bulk && request->order == POP_ORDER_OF_GROUP &&
           request->max_attempts == 0);
    remoting_put_str(out, "consumerGroup", request->group);
    remoting_put_str(out, "topic", request->topic);
    remoting_put_i64(out, "invisibleTime", request->invisible_ms);
    remoting_put_i64(out, "pollTime", request->poll_ms);
    remoting_put_i64(out, "bornTime", (int64_t)clock_wall_ms());
    put_if_any(out, "attemptId", request->attempt_id);
    put_if_any(out, "clientId", request->client_id);
    if (out->code == POP_LITE_MESSAGE) {
        remoting_put_bool(out, FIELD_ONE_PER_KEY, request->is_one_per_key);
        remoting_put_i64(out, "maxMsgNum", request->count_max);
        return;
    }
    remoting_put_i64(out, "queueId", request->queue_id);
    remoting_put_i64(out, "maxMsgNums", request->count_max);
    remoting_put_i64(out, "initMode", request->from_first ? POP_INIT_MIN : POP_INIT_MAX);
    put_if_true(out, FIELD_ONE_PER_KEY, request->is_one_per_key);
    put_if_true(out, FIELD_GRPC, request->refuses_lite_group);
    put_if_any(out, "expType", request->expression_type);
    put_if_any(out, "exp", request->expression);
}

int32_t ack_request_code(const struct ack_request *request)
{
    return request->action == ACK_CHANGE ? CHANGE_MESSAGE_INVISIBLETIME : ACK_MESSAGE;
}

void ack_put_fields(const struct ack_request *request, struct remoting_out *out)
{
    const struct pop_handle *handle = &request->message.handle;
    remoting_put_str(out, "consumerGroup", request->message.group);
    remoting_put_str(out, "topic", request->message.topic);
    remoting_put_i64(out, "queueId", handle->queue_id);
    remoting_put_i64(out, "offset", (int64_t)handle->offset);
    ENSURE(sizeof out->text - out->text_len >= POP_HANDLE_MAX);
    char *text = out->text + out->text_len;
    size_t len = pop_handle_format(handle, text);
    out->text_len += (uint32_t)len;
    remoting_put_str(out, "extraInfo", (struct str){text, len});
    put_if_any(out, FIELD_LITE_TOPIC, request->lite_topic);
    if (request->action == ACK_CHANGE)
        remoting_put_i64(out, "invisibleTime", request->invisible_ms);
    put_if_true(out, FIELD_DEAD_LETTER, request->action == ACK_DEAD_LETTER);
    put_if_true(out, FIELD_KEEP_HANDLE, request->keeps_handle);
    put_if_true(out, FIELD_SUSPEND, request->suspends);
    put_if_true(out, FIELD_BACK_OFF, request->backs_off);
    if (request->failure != POP_NO_FAILURE)
        remoting_put_i64(out, FIELD_FAILURE, request->failure);
}
