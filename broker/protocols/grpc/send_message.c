/*
 * send_message.c - turns SendMessage into one remoting send, so a batch is stored whole or not at all.
 *
 * The leader checks the message's type against the topic's and chooses the queue
 * (broker/messaging/produce/typed_send.h), because a follower may not know the topic yet. SDKs spread a lite topic over
 * all broker groups, so its messages are passed on to one of them, as by RocketMQ's proxy. With PLACEMENT_PROXY_CLUSTER
 * the same holds for a message group.
 */
#include "broker/messaging/produce/typed_send.h"
#include "broker/pipeline/config/settings.h"
#include "broker/protocols/grpc/core/resource.h"
#include "broker/protocols/grpc/core/route.h"
#include "broker/protocols/grpc/core/route_cache.h"
#include "broker/protocols/grpc/core/status.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/gzip_bodies.h"
#include "broker/protocols/grpc/methods.h"
#include "broker/protocols/grpc/sdk_placement.h"
#include "broker/protocols/grpc/send_wire.h"
#include "broker/protocols/grpc/submission.h"
#include "broker/protocols/grpc/telemetry.h"
#include "broker/protocols/grpc/transaction.h"
#include "broker/state/state.h"
#include "common/base/clock.h"
#include "common/protocol/codes.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/message.h"

/* Where the messages of a call go. It is the call's data. */
struct destination {
    struct str topic;
    struct str key;                  /* It chooses among the broker groups, unless it is empty. */
    const struct route_group *group; /* It is lent until the send. NULL stands for the local one. */
    int64_t queue_id;                /* With -1, the group's leader chooses. */
    bool follows_sdk;                /* The key chooses as in sdk_placement.h. */
};

static Mq__Status *failure_of(struct call *call, const struct remoting_cmd *response)
{
    Mq__Status *failure = status_of_response(&call->arena, response);
    if (response->code == RC_ILLEGAL_OPERATION)
        failure->code = MQ__CODE__MESSAGE_PROPERTY_CONFLICT_WITH_TYPE;
    return failure;
}

static void on_stored(void *arg, const struct send_response *sent)
{
    struct call *call = arg;
    const Mq__SendMessageRequest *request = call->request;
    struct send_wire_entry *entries = arena_new(&call->arena, request->n_messages, sizeof *entries);
    for (size_t i = 0; i < request->n_messages; i++) {
        const Mq__SystemProperties *system = request->messages[i]->system_properties;
        entries[i].message_id = values_str(system->message_id);
        entries[i].offset = sent->queue_offset + i;
        if (system->delivery_timestamp)
            entries[i].recall_handle = sent->recall_handle;
        if (system->message_type == MQ__MESSAGE_TYPE__TRANSACTION)
            entries[i].transaction_id = str_of(transaction_id_of_send(call, sent));
    }
    call_respond_encoded(call, send_wire_write(&call->arena, entries, request->n_messages));
}

/* Gets a refusal, or the response of another broker. */
static void on_response(void *arg, const struct remoting_cmd *response)
{
    struct call *call = arg;
    const struct destination *to = call->data;
    if (to->group && response->code == RC_SERVICE_NOT_AVAILABLE) /* The SDK's retry must find a new leader. */
        route_cache_expire(call->gateway, to->topic);
    if (response->code != RC_SUCCESS) {
        call_respond_status(call, failure_of(call, response));
        return;
    }
    on_stored(call,
              &(struct send_response){.ids = remoting_str(response, "msgId"),
                                      .recall_handle = remoting_str(response, "recallHandle"),
                                      .queue_offset = (uint64_t)remoting_i64_or(response, "queueOffset", 0)});
}

static void submit(struct call *call, int32_t code, struct str topic, const struct submission *first,
                   struct str body)
{
    const ProtobufCEnumValue *type =
        protobuf_c_enum_descriptor_get_value(&mq__message_type__descriptor, first->type);
    struct remoting_out out;
    bridge_begin(&out, code);
    /* send_header_put would add a queue, which the leader is to choose. The producer group is named like the topic, as
     * with RocketMQ's proxy. */
    remoting_put_str(&out, "a", topic);
    remoting_put_str(&out, "b", topic);
    const struct destination *to = call->data;
    /* A cached route must not bring back a topic that was deleted. */
    if (call->gateway->front->settings->grpc_auto_create_topic && !to->group)
        remoting_put_str(&out, "c", STR(ROUTE_TEMPLATE_TOPIC));
    remoting_put_i64(&out, "d", ROUTE_TEMPLATE_QUEUES);
    remoting_put_i64(&out, "g", first->born_ms);
    remoting_put_str(&out, "i", first->properties);
    remoting_put_str(&out, FIELD_MESSAGE_TYPE, str_of(type->name));
    if (to->queue_id >= 0)
        remoting_put_i64(&out, FIELD_CHOSEN_QUEUE, to->queue_id);
    if (to->group)
        route_send(call, to->group, &out, body, on_response, call);
    else
        bridge_send_messages(call, &out, body, on_stored, on_response);
}

/* The messages of a batch go to one queue, so they must agree in all that chooses it. */
static bool shares_queue(const Mq__SystemProperties *a, const Mq__SystemProperties *b)
{
    return str_eq(values_str(a->message_group), values_str(b->message_group)) &&
           str_eq(values_str(a->lite_topic), values_str(b->lite_topic)) &&
           a->has_priority_case == b->has_priority_case && a->priority == b->priority;
}

/* Appends a further message of the batch. It has an arena of its own, so that its properties do not stay in memory. */
static Mq__Status *append(struct call *call, const Mq__Message *message, const struct submission_rules *rules,
                          struct bld *batch)
{
    const Mq__SendMessageRequest *request = call->request;
    struct arena arena = {0};
    struct submission next;
    struct str topic;
    Mq__Status *failure = resource_check_topic(&arena, message->topic, &topic);
    failure = failure ? failure : submission_convert(&arena, message, rules, &next);
    if (failure)
        failure = status_new(&call->arena, failure->code, "%s", failure->message);
    else if (!str_eq(topic, rules->topic) ||
             !shares_queue(message->system_properties, request->messages[0]->system_properties))
        failure = status_new(
            &call->arena, MQ__CODE__MESSAGE_CORRUPTED,
            "the messages of a batch must have the same topic, message group, lite topic and priority");
    else if (next.type == MQ__MESSAGE_TYPE__DELAY || next.type == MQ__MESSAGE_TYPE__TRANSACTION)
        failure = status_new(&call->arena, MQ__CODE__BAD_REQUEST,
                             "delayed and transaction messages cannot be sent in a batch");
    else
        batch_put(batch, 0, next.properties, next.body);
    arena_release(&arena);
    return failure;
}

static void submit_batch(struct call *call, const struct submission_rules *rules,
                         const struct submission *first)
{
    const Mq__SendMessageRequest *request = call->request;
    struct bld batch = bld_of((size_t)rules->body_max_bytes);
    Mq__Status *failure = NULL;
    for (size_t i = 0; i < request->n_messages && !failure && !batch.full; i++)
        failure = append(call, request->messages[i], rules, &batch);
    if (failure)
        call_respond_status(call, failure);
    else if (batch.full)
        call_fail(call, MQ__CODE__MESSAGE_BODY_TOO_LARGE, "the batch is over maxMessageSize (%lld bytes)",
                  (long long)rules->body_max_bytes);
    else
        submit(call, SEND_BATCH_MESSAGE, rules->topic, first, buf_str(batch.b));
    bld_drop(&batch);
}

static struct submission_rules rules_of(const struct settings *settings)
{
    int64_t timer_max_ms = settings->timer_max_s * 1000;
    bool is_lower = settings->grpc_delay_max_ms > 0 && settings->grpc_delay_max_ms < timer_max_ms;
    return (struct submission_rules){.body_max_bytes = settings->max_message_bytes,
                                     .now_ms = (int64_t)clock_wall_ms(),
                                     .delay_max_ms = is_lower ? settings->grpc_delay_max_ms : timer_max_ms};
}

static void convert_and_submit(struct call *call)
{
    const Mq__SendMessageRequest *request = call->request;
    const struct front *front = call->gateway->front;
    const struct destination *to = call->data;
    const Mq__Message *message = request->messages[0];
    struct submission_rules rules = rules_of(front->settings);
    rules.topic = to->topic;
    struct submission first;
    Mq__Status *failure = submission_convert(&call->arena, message, &rules, &first);
    if (failure) {
        call_respond_status(call, failure);
    } else if (request->n_messages > 1) {
        submit_batch(call, &rules, &first);
    } else {
        if (first.type == MQ__MESSAGE_TYPE__TRANSACTION)
            telemetry_add_topic(call->session, rules.topic);
        submit(call, SEND_MESSAGE_V2, rules.topic, &first, first.body);
    }
}

static uint32_t write_queues(const struct route_group *group)
{
    return group->writable ? group->write_queues : 0;
}

/* If one group has all queues, its leader chooses among them: only it knows the phase of a resize. */
static void choose_group(struct destination *to, const struct route *route)
{
    uint32_t count = 0;
    for (uint32_t i = 0; i < route->count; i++)
        count += write_queues(&route->groups[i]);
    if (count == 0)
        return;
    uint32_t queue_id = typed_send_consistent_hash(to->key, count);
    const struct route_group *group = route->groups;
    for (; queue_id >= write_queues(group); group++)
        queue_id -= write_queues(group);
    to->queue_id = write_queues(group) < count ? (int64_t)queue_id : -1;
    to->group = to->queue_id < 0 && group->is_local ? NULL : group;
}

/* Returns false unless the topic is static. Every group finds a key's logical queue by itself, and would forward the
 * message, so the choice only saves a hop. */
static bool choose_owner(struct destination *to, const struct route *route, const struct settings *settings)
{
    const struct route_group *any = NULL, *owner = NULL;
    for (const struct route_group *group = route->groups; group < route->groups + route->count; group++) {
        if (group->logical_queues == 0)
            continue;
        uint32_t id = typed_send_queue_of_key(settings, to->key, group->logical_queues);
        any = any && !group->is_local ? any : group;
        owner = group->owned[id / 64] >> id % 64 & 1 ? group : owner;
    }
    owner = owner ? owner : any;
    to->group = owner && !owner->is_local ? owner : NULL;
    return owner;
}

static void on_route(struct call *call, const struct route *route, Mq__Status *failure)
{
    struct destination *to = call->data;
    if (route && to->follows_sdk) {
        const struct route_group *group = sdk_placement_choose(call, route, to->key);
        to->group = group && !group->is_local ? group : NULL;
    } else if (route && !choose_owner(to, route, call->gateway->front->settings)) {
        choose_group(to, route);
    }
    if (to->group && to->group->is_absent)
        call_fail(call, MQ__CODE__HA_NOT_AVAILABLE, "broker group %s has this message's queue, and is down",
                  to->group->broker->name);
    else if (route || failure->code == MQ__CODE__TOPIC_NOT_FOUND)
        convert_and_submit(call);
    else
        call_respond_status(call, failure);
}

static struct str placement_key(const struct settings *settings, const Mq__SystemProperties *system)
{
    if (!system)
        return STR("");
    if (system->message_group.len == 0)
        return values_str(system->lite_topic);
    return settings->grpc_placement == PLACEMENT_PROXY_CLUSTER ? values_str(system->message_group) : STR("");
}

static void place(struct call *call)
{
    const Mq__SendMessageRequest *request = call->request;
    const Mq__Message *message = request->messages[0];
    struct destination *to = call->data = arena_new(&call->arena, 1, sizeof *to);
    to->queue_id = -1;
    to->key = placement_key(call->gateway->front->settings, message->system_properties);
    Mq__Status *failure = resource_topic(call, message->topic, &to->topic);
    if (!failure && to->key.len == 0 && message->system_properties) {
        struct str message_group = values_str(message->system_properties->message_group);
        to->follows_sdk = message_group.len > 0 && sdk_placement_applies(call, to->topic);
        to->key = to->follows_sdk ? message_group : to->key;
    }
    if (failure)
        call_respond_status(call, failure);
    else if (to->key.len > 0)
        route_cache_query(call, to->topic, on_route);
    else
        convert_and_submit(call);
}

void send_message_handle(struct call *call)
{
    const Mq__SendMessageRequest *request = call->request;
    if (request->n_messages == 0)
        call_fail(call, MQ__CODE__MESSAGE_CORRUPTED, "the request has no message");
    else
        gzip_bodies_inflate(call, place);
}
