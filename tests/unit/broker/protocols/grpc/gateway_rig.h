/*
 * gateway_rig.h - the gRPC service of a leader between a fake transport and a fake pipeline, on a clock that the test
 * moves. The client `app` uses topic T and group g.
 */
#ifndef TESTS_UNIT_BROKER_GRPC_GATEWAY_RIG_H
#define TESTS_UNIT_BROKER_GRPC_GATEWAY_RIG_H

#include <sys/param.h>

#include "broker/pipeline/context/counters.h"
#include "broker/pipeline/replica/level.h"
#include "broker/protocols/grpc/core/values.h"
#include "broker/protocols/grpc/messaging.h"
#include "common/base/log.h"
#include "common/protocol/compress.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/lite.h"
#include "common/protocol/pop.h"
#include "tests/lib/check_run.h"
#include "tests/lib/paused_clock.h"
#include "tests/unit/broker/protocols/grpc/fake_pipeline.h"

#define SERVICE_PATH "/apache.rocketmq.v2.MessagingService/"
#define APP_IP       "192.0.2.1"
#define FAR_ADDRESS  "192.0.2.20:10911"
#define STEP_MS      50u /* Every period of the listener is a multiple of this. */
#define UNANSWERED   0

#define COUNT(array) (sizeof(array) / sizeof *(array))
#define NEW(type)    arena_message(&memory, &mq__##type##__descriptor)

static struct messaging *messaging;
static struct sdk app;
static uint64_t elapsed_ms;
static char last_warning[512];

/* Returns formatted text, in which each ' has become a ". */
static inline char *quoted(const char *format, ...) PRINTF_LIKE(1, 2);
static inline char *quoted(const char *format, ...)
{
    char text[4096];
    va_list args;
    va_start(args, format);
    vsnprintf(text, sizeof text, format, args);
    va_end(args);
    for (char *at = text; (at = strchr(at, '\''));)
        *at = '"';
    return arena_copy(&memory, str_of(text));
}

static inline char *letters(size_t count)
{
    return memset(arena_new(&memory, count + 1, 1), 'a', count);
}

static inline ProtobufCBinaryData bytes_of(const char *text)
{
    return (ProtobufCBinaryData){strlen(text), (uint8_t *)text};
}

static inline Mq__Resource *named(const char *name)
{
    Mq__Resource *resource = NEW(resource);
    resource->name = (char *)name;
    return resource;
}

/* ---- time ---- */

/* Moves the clock without a turn of the loop, as if the process had hung. */
static inline void skip_time(uint32_t ms)
{
    add_milliseconds(&paused_clock.wall, ms);
    add_milliseconds(&paused_clock.monotonic, ms);
    elapsed_ms += ms;
}

static inline void pass_time(uint32_t ms)
{
    while (ms > 0) {
        uint32_t step_ms = MIN(ms, STEP_MS - (uint32_t)(elapsed_ms % STEP_MS));
        skip_time(step_ms);
        loop_turn(rig.f.loop, 0);
        close_finished_calls();
        ms -= step_ms;
    }
    settle();
}

/* Checks that the condition becomes true after exactly so much time. */
#define expect_after(ms, condition)                                \
    do {                                                           \
        pass_time((ms) - 1);                                       \
        ck_assert_msg(!(condition), "too early: %s", #condition);  \
        pass_time(1);                                              \
        ck_assert_msg((condition), "not in time: %s", #condition); \
    } while (0)

/* ---- calls ---- */

static inline struct sdk new_sdk(const char *id, const char *ip)
{
    return (struct sdk){.conn = connect_from(ip), .id = id, .language = "JAVA"};
}

static inline struct str packed(const void *message)
{
    uint8_t *bytes = arena_new(&memory, protobuf_c_message_get_packed_size(message), 1);
    return (struct str){(const char *)bytes, protobuf_c_message_pack(message, bytes)};
}

static inline struct grpc_call *open_call(const struct sdk *sdk, const char *method)
{
    char path[128];
    snprintf(path, sizeof path, SERVICE_PATH "%s", method);
    return open_path(sdk, path);
}

static inline struct grpc_call *write_bytes(struct grpc_call *call, struct str bytes)
{
    if (call->is_open)
        server.options.ops->on_message(call, (const uint8_t *)bytes.p, bytes.len);
    settle();
    return call;
}

static inline struct grpc_call *start(const struct sdk *sdk, const char *method, const void *request)
{
    return write_bytes(open_call(sdk, method), packed(request));
}

static inline void cancel(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_CANCELLED, NULL);
    settle();
}

static inline void disconnect(struct conn *conn)
{
    conn_close(conn);
    settle();
}

#define next_response(call, type) unpack_response(call, (call)->taken++, &mq__##type##__descriptor)
static inline void *unpack_response(const struct grpc_call *call, uint32_t index,
                                    const ProtobufCMessageDescriptor *type)
{
    ck_assert_msg(index < call->count, "%s has only %u responses", call->path, call->count);
    void *response = arena_unpack(&memory, type, call->responses[index]);
    ENSURE(response);
    return response;
}

/* Returns the status of a call that has ended in good order. */
static inline const Mq__Status *status_of(const struct grpc_call *call)
{
    ck_assert(!call->is_open && call->status == GRPC_OK);
    const Mq__StatusResponse *response = unpack_response(call, 0, &mq__status_response__descriptor);
    return response->status;
}

static inline int code_of(const struct grpc_call *call)
{
    return call->is_open && call->count == 0 ? UNANSWERED : (int)status_of(call)->code;
}
#define expect_code(call, code) ck_assert_int_eq(code_of(call), MQ__CODE__##code)

static inline uint64_t failed_calls(void)
{
    return metric_get(&rig.f.counters->grpc_failures);
}

/* ---- the broker ---- */

/* Creates or changes group g. `members` is JSON as for quoted. */
static inline void put_group(const char *members)
{
    rig.other_up = true;
    rig_again(1);
    rig_ask_body(1, UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, str_of(quoted("{'groupName':'g',%s}", members)),
                 NULL);
    settle();
    rig_expect(1, RC_SUCCESS);
}
#define LITE_GROUP "'attributes':{'+lite.bind.topic':'T'}"

/* Stores a half message, so that the topic has an open transaction. */
static inline void open_transaction(const char *topic)
{
    rig.other_up = true;
    rig_again(1);
    rig_ask(1, SEND_MESSAGE,
            SEND_FIELDS_OF(topic, topic, "0", quoted("TRAN_MSG\1true\2PGROUP\1%s\2", topic)));
    settle();
    rig_expect(1, RC_SUCCESS);
}

static inline void become_follower(void)
{
    rig.other_up = true;
    rig_role(false, OTHER);
    settle();
}

static inline bool is_member(enum client_kind kind, const char *group_name)
{
    const struct client_group *group = clients_group(rig.f.clients, kind, str_of(group_name));
    return group && clients_member(group, str_of(app.id));
}

/* Sends the client a request of the broker, and lets the listener handle it. */
static inline void notify(const struct client_handle *handle, const struct remoting_out *out, struct str body)
{
    struct buf *frame;
    ENSURE(remoting_encode(out, body.p, body.len, &frame) == 0);
    client_handle_notify(handle, frame);
    settle();
}

static inline struct str stored_form(const struct message *message)
{
    uint8_t *bytes = arena_new(&memory, message_size(message), 1);
    message_encode(message, bytes);
    return (struct str){(const char *)bytes, message_size(message)};
}

/* Returns one broker group of a route. The addresses are JSON strings, the topic is JSON members. */
static inline const char *route_group(const char *name, const char *addresses, const char *topic)
{
    return quoted("{'brokerName':'%s','address':'" FAR_ADDRESS "','grpcAddresses':[%s],'topic':{%s}}", name,
                  addresses, topic);
}
#define TWO_QUEUES "'perm':6,'readQueueNums':2,'writeQueueNums':2"

static inline void answer_route_with(const char *first, const char *second)
{
    const char *route = quoted("{'groups':[%s%s%s]}", first, second ? "," : "", second ? second : "");
    succeed_with(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), str_of(route), NULL);
}

/* The topic is in this broker group, broker-a, and in the group `far`. */
static inline void answer_route(void)
{
    answer_route_with(route_group("broker-a", "'192.0.2.10:8081'", TWO_QUEUES),
                      route_group("far", "'192.0.2.20:8081'", TWO_QUEUES));
}

/* ---- what clients do ---- */

/* `group` is NULL for a producer. */
static inline struct grpc_call *start_heartbeat(const struct sdk *sdk, const char *group)
{
    Mq__HeartbeatRequest *request = NEW(heartbeat_request);
    request->group = group ? named(group) : NULL;
    return start(sdk, "Heartbeat", request);
}

/* Makes a call that changes nothing, and returns the handle by which the broker knows the client. */
static inline struct client_handle handle_of(const struct sdk *sdk)
{
    struct grpc_call *call = start_heartbeat(sdk, NULL);
    struct sent *heartbeat = take(&to_pipeline, HEART_BEAT);
    respond(heartbeat, RC_SUCCESS);
    expect_code(call, OK);
    return heartbeat->request.handle;
}

static inline struct grpc_call *start_termination(const struct sdk *sdk, const char *group)
{
    Mq__NotifyClientTerminationRequest *request = NEW(notify_client_termination_request);
    request->group = group ? named(group) : NULL;
    return start(sdk, "NotifyClientTermination", request);
}

static inline void terminate(const struct sdk *sdk, const char *group)
{
    struct grpc_call *call = start_termination(sdk, group);
    respond(take(&to_pipeline, UNREGISTER_CLIENT), RC_SUCCESS);
    expect_code(call, OK);
}

static inline Mq__Message *new_message(const char *body)
{
    Mq__Message *message = NEW(message);
    message->topic = named("T");
    message->body = bytes_of(body);
    message->system_properties = NEW(system_properties);
    message->system_properties->message_id = bytes_of("id");
    return message;
}

static inline struct grpc_call *start_batch(const struct sdk *sdk, Mq__Message **messages, size_t count)
{
    Mq__SendMessageRequest *request = NEW(send_message_request);
    request->messages = messages;
    request->n_messages = count;
    return start(sdk, "SendMessage", request);
}

static inline struct grpc_call *start_send(const struct sdk *sdk, Mq__Message *message)
{
    return start_batch(sdk, &message, 1);
}

static inline void send_transaction(const struct sdk *sdk, const char *topic)
{
    Mq__Message *message = new_message("half");
    message->topic = named(topic);
    message->system_properties->message_type = MQ__MESSAGE_TYPE__TRANSACTION;
    start_send(sdk, message);
    to_pipeline.count--; /* A registration for the topic may precede the send, and stays unread. */
    respond(to_pipeline.last, RC_SUCCESS);
}

static inline Mq__Settings *producer_settings(void)
{
    Mq__Settings *settings = NEW(settings);
    settings->client_type = MQ__CLIENT_TYPE__PRODUCER;
    settings->pub_sub_case = MQ__SETTINGS__PUB_SUB_PUBLISHING;
    settings->publishing = NEW(publishing);
    settings->publishing->n_topics = 1;
    settings->publishing->topics = (Mq__Resource **)arena_new(&memory, 1, sizeof(Mq__Resource *));
    settings->publishing->topics[0] = named("T");
    return settings;
}

static inline Mq__Settings *consumer_settings(Mq__ClientType type)
{
    Mq__Settings *settings = NEW(settings);
    settings->client_type = type;
    settings->pub_sub_case = MQ__SETTINGS__PUB_SUB_SUBSCRIPTION;
    settings->subscription = NEW(subscription);
    settings->subscription->group = named("g");
    return settings;
}

static inline struct grpc_call *write_settings(struct grpc_call *stream, Mq__Settings *settings)
{
    Mq__TelemetryCommand *command = NEW(telemetry_command);
    command->command_case = MQ__TELEMETRY_COMMAND__COMMAND_SETTINGS;
    command->settings = settings;
    ck_assert(stream->is_stream);
    return write_bytes(stream, packed(command));
}

/* Returns a Telemetry stream whose client is registered at this leader, and has read the answer. */
static inline struct grpc_call *announce(const struct sdk *sdk, Mq__Settings *settings)
{
    struct grpc_call *stream = write_settings(open_call(sdk, "Telemetry"), settings);
    carry_out(take(&to_pipeline, HEART_BEAT));
    ck_assert_uint_eq(stream->count, 1);
    stream->taken = 1;
    return stream;
}

/* Returns the request of a simple consumer, which polls for 5 s. */
static inline Mq__ReceiveMessageRequest *receive_request(void)
{
    Mq__ReceiveMessageRequest *request = NEW(receive_message_request);
    request->group = named("g");
    request->message_queue = NEW(message_queue);
    request->message_queue->topic = named("T");
    request->batch_size = 32;
    request->invisible_duration = values_duration(&memory, 60000);
    request->long_polling_timeout = values_duration(&memory, 5000);
    return request;
}

/* Answers a pop with messages of queue 1, from offset 5 on. */
static inline void answer_pop(struct sent *pop, struct message *messages, size_t count)
{
    struct bld body = bld_of(REMOTING_FRAME_MAX_BYTES);
    for (size_t i = 0; i < count; i++) {
        messages[i].topic = STR("T");
        messages[i].queue_id = 1;
        messages[i].queue_offset = 5 + i;
        bld_str(&body, stored_form(&messages[i]));
    }
    succeed_with(pop, buf_str(body.b), "popTime", "7");
    bld_drop(&body);
}

/* Receives one message with auto_renew, and returns its receipt handle. */
static inline char *take_lease(const struct sdk *sdk)
{
    Mq__ReceiveMessageRequest *request = receive_request();
    request->auto_renew = true;
    struct grpc_call *call = start(sdk, "ReceiveMessage", request);
    answer_pop(take(&to_pipeline, POP_MESSAGE), &(struct message){.body = STR("job")}, 1);
    expect_code(call, OK);
    const Mq__ReceiveMessageResponse *response =
        unpack_response(call, 1, &mq__receive_message_response__descriptor);
    return response->message->system_properties->receipt_handle;
}

/* ---- the fixture ---- */

static void keep_warning(void *arg, enum log_level level, const char *line)
{
    (void)arg;
    if (level == LOG_LEVEL_WARN)
        snprintf(last_warning, sizeof last_warning, "%s", line);
}

static void open_gateway(void)
{
    log_set_sink(keep_warning, NULL);
    pause_clock();
    skip_time(3600000); /* The machine may have just started. */
    rig_begin();
    open_pipeline();
    rig.settings.grpc_port = 8081;
    struct err err;
    ck_assert_int_eq(messaging_open(&rig.f, rig.m.rng, rig.m.dispatch, rig.m.pops, rig.m.lite, rig.m.inflater,
                                    NULL, &messaging, &err),
                     0);
    app = new_sdk("app@1", APP_IP);
    settle();
}

/* It takes the broker's own steps of a shutdown, with whatever the test has left unfinished. */
static void close_gateway(void)
{
    modules_stop(&rig.m);
    messaging_close(messaging);
    ck_assert(!server.listener && (!to_groups.last || to_groups.last->is_answered));
    lose_all(&to_leader);
    lose_all(&to_replicas);
    messaging_free(messaging);
    skip_time(3600000);
    loop_turn(rig.f.loop, 0);
    loop_turn(rig.f.loop, 0);
    rig_end();
    struct outbox *boxes[] = {&to_pipeline, &to_leader, &to_replicas, &to_groups};
    for (size_t i = 0; i < COUNT(boxes); i++)
        empty_outbox(boxes[i]);
    arena_release(&memory);
}

#endif
