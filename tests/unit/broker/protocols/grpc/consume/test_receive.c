/* test_receive.c - the pops of a ReceiveMessage call, their timing, and what becomes of each popped message. */
#define RIG_MODULES MODULE_client_handlers, MODULE_admin_handlers, MODULE_inflater
#include "broker/protocols/grpc/consume/large_responses.h"
#include "broker/protocols/grpc/consume/renewal.h"
#include "broker/protocols/grpc/core/delivery.h"
#include "common/runtime/job_queue.h"
#include "tests/unit/broker/protocols/grpc/gateway_rig.h"

#define PAUSE_MS 100
#define BUDGET   1024

static struct grpc_call *receive(Mq__ReceiveMessageRequest *request)
{
    return start(&app, "ReceiveMessage", request ? request : receive_request());
}

static struct sent *next_pop(void)
{
    return take(&to_pipeline, POP_MESSAGE);
}

static const Mq__ReceiveMessageResponse *part(const struct grpc_call *call, uint32_t index)
{
    return unpack_response(call, index, &mq__receive_message_response__descriptor);
}

/* Checks that a whole response is a status, so many messages and the time. */
static void expect_response(const struct grpc_call *call, int code, uint32_t messages)
{
    ck_assert_int_eq(code_of(call), code);
    ck_assert_uint_eq(call->count, messages + 2);
    ck_assert_int_eq(part(call, messages + 1)->content_case,
                     MQ__RECEIVE_MESSAGE_RESPONSE__CONTENT_DELIVERY_TIMESTAMP);
    ck_assert_int_eq(values_timestamp_ms(part(call, messages + 1)->delivery_timestamp), clock_wall_ms());
}

static Mq__ReceiveMessageRequest *filtered(int type, const char *expression)
{
    Mq__ReceiveMessageRequest *request = receive_request();
    request->filter_expression = NEW(filter_expression);
    request->filter_expression->type = (Mq__FilterType)type;
    request->filter_expression->expression = (char *)expression;
    return request;
}

static Mq__ReceiveMessageRequest *from_broker(const char *name)
{
    Mq__ReceiveMessageRequest *request = receive_request();
    request->message_queue->broker = NEW(broker);
    request->message_queue->broker->name = (char *)name;
    return request;
}

/* Returns the code with which a request is refused after the pause, or UNANSWERED if it has become a pop. */
static int refusal_of(Mq__ReceiveMessageRequest *request)
{
    struct grpc_call *call = receive(request);
    if (to_pipeline.count > 0)
        take(&to_pipeline, to_pipeline.last->cmd.code);
    else
        expect_after(PAUSE_MS, !call->is_open);
    return code_of(call);
}

START_TEST(test_a_receive_becomes_a_pop_of_all_queues)
{
    Mq__ReceiveMessageRequest *request = from_broker("");
    request->batch_size = 33;
    struct grpc_call *call = receive(request);
    struct sent *pop = next_pop();
    expect_fields(pop, "consumerGroup", "g", "topic", "T", "queueId", "-1", "maxMsgNums", "32",
                  "invisibleTime", "60000", "pollTime", "5000", "initMode", "1", "expType", "TAG", "exp", "*",
                  "clientId", "app@1", "order", NULL, "attemptId", NULL, FIELD_GRPC, "true", "bornTime",
                  quoted("%llu", (unsigned long long)clock_wall_ms()));
    struct message message = {.topic = STR("%RETRY%g"), .body = STR("job"), .queue_id = 3, .queue_offset = 9};
    succeed_with(pop, stored_form(&message), "popTime", "7", "reviveQid", "999");
    expect_response(call, MQ__CODE__OK, 1);
    const Mq__Message *got = part(call, 1)->message;
    ck_assert(!strcmp(got->topic->name, "T") && str_is(values_str(got->body), "job"));
    ck_assert_str_eq(got->system_properties->receipt_handle, "9 7 60000 999 0 broker-a 3 9");
    pass_time(RENEWAL_PERIOD_MS);
    ck_assert(to_pipeline.count == 0 && messaging_stats(messaging).calls == 0);

    request = filtered(MQ__FILTER_TYPE__SQL, "a > 1");
    request->attempt_id = "attempt";
    request->batch_size = 1;
    receive(request);
    expect_fields(next_pop(), "expType", "SQL92", "exp", "a > 1", "attemptId", "attempt", "maxMsgNums", "1",
                  FIELD_ONE_PER_KEY, NULL);
    receive(filtered(MQ__FILTER_TYPE__TAG, ""));
    expect_fields(next_pop(), "expType", "TAG", "exp", "*");
}
END_TEST

START_TEST(test_a_request_outside_the_limits_is_refused_after_a_pause)
{
    static const struct {
        int64_t invisible_ms, poll_s;
        int32_t batch_size, attempt_id_bytes, code;
    } rows[] = {{10000, 0, 1, 128, UNANSWERED},
                {43200000, 0, 1, 0, UNANSWERED},
                {9999, 0, 1, 0, MQ__CODE__ILLEGAL_INVISIBLE_TIME},
                {43200001, 0, 1, 0, MQ__CODE__ILLEGAL_INVISIBLE_TIME},
                {10000, -1, 1, 0, MQ__CODE__ILLEGAL_POLLING_TIME},
                {10000, 0, 0, 0, MQ__CODE__BAD_REQUEST},
                {10000, 0, 1, 129, MQ__CODE__BAD_REQUEST}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        Mq__ReceiveMessageRequest *request = receive_request();
        request->invisible_duration = values_duration(&memory, rows[i].invisible_ms);
        request->long_polling_timeout->seconds = rows[i].poll_s;
        request->batch_size = rows[i].batch_size;
        request->attempt_id = letters((size_t)rows[i].attempt_id_bytes);
        ck_assert_int_eq(refusal_of(request), rows[i].code);
    }
    Mq__ReceiveMessageRequest *request = receive_request();
    request->group = NULL;
    ck_assert_int_eq(refusal_of(request), MQ__CODE__ILLEGAL_CONSUMER_GROUP);
    request->message_queue = NULL;
    ck_assert_int_eq(refusal_of(request), MQ__CODE__ILLEGAL_TOPIC);
    ck_assert_uint_eq(failed_calls(), 7);
}
END_TEST

START_TEST(test_a_filter_must_name_something_and_a_lite_group_takes_none)
{
    enum { NONE, TAG, SQL };
    static const struct {
        const char *expression;
        int type;
        bool is_valid, is_valid_for_lite;
    } rows[] = {{"", NONE, true, true},     {" * ", TAG, true, true},   {" ", TAG, true, true},
                {"a||b", TAG, true, false}, {"| |", TAG, false, false}, {" ", SQL, false, false},
                {"||", SQL, true, false},   {"*", SQL, true, false},    {"*", 7, false, false}};
    for (int is_lite = 0; is_lite < 2; is_lite++) {
        put_group(is_lite ? LITE_GROUP : "'retryMaxTimes':2");
        for (size_t i = 0; i < COUNT(rows); i++) {
            bool is_valid = is_lite ? rows[i].is_valid_for_lite : rows[i].is_valid;
            ck_assert_int_eq(refusal_of(filtered(rows[i].type, rows[i].expression)),
                             is_valid ? UNANSWERED : MQ__CODE__ILLEGAL_FILTER_EXPRESSION);
        }
    }
}
END_TEST

START_TEST(test_a_lite_consumer_is_known_by_its_type_or_its_group)
{
    if (_i == 0)
        put_group(LITE_GROUP);
    else
        announce(&app, consumer_settings(_i == 1 ? MQ__CLIENT_TYPE__LITE_PUSH_CONSUMER
                                                 : MQ__CLIENT_TYPE__LITE_SIMPLE_CONSUMER));
    struct grpc_call *call = receive(NULL);
    struct sent *pop = take(&to_pipeline, POP_LITE_MESSAGE);
    expect_fields(pop, "maxMsgNum", "32", "queueId", NULL, "exp", NULL, FIELD_ONE_PER_KEY, "false");
    cancel(call);
    answer_pop(pop, &(struct message){.body = STR("hi"), .properties = STR("__LITE_TOPIC\1chat\2")}, 1);
    expect_fields(take(&to_pipeline, CHANGE_MESSAGE_INVISIBLETIME), "queueId", "0", "offset", "5",
                  FIELD_LITE_TOPIC, "chat");
    terminate(&app, NULL);
    take(&to_pipeline, LITE_SUBSCRIPTION_CTL);
}
END_TEST

START_TEST(test_a_lite_consumer_of_go_is_a_push_consumer_without_renewals)
{
    put_group(LITE_GROUP);
    app.language = "GO";
    receive(NULL);
    expect_fields(take(&to_pipeline, POP_LITE_MESSAGE), FIELD_ONE_PER_KEY, "true");
}
END_TEST

START_TEST(test_the_leader_corrects_a_replica_that_does_not_know_a_lite_group)
{
    struct grpc_call *call = receive(filtered(MQ__FILTER_TYPE__TAG, _i ? "a" : "*"));
    respond(next_pop(), RC_ILLEGAL_OPERATION);
    if (_i == 0)
        respond(take(&to_pipeline, POP_LITE_MESSAGE), RC_ILLEGAL_OPERATION); /* It switches only once. */
    expect_after(PAUSE_MS, !call->is_open);
    ck_assert_uint_eq(to_pipeline.count, 0);
    ck_assert_int_eq(code_of(call) == MQ__CODE__ILLEGAL_FILTER_EXPRESSION, _i);
    terminate(&app, NULL);
    take(&to_pipeline, LITE_SUBSCRIPTION_CTL);
}
END_TEST

/* ---- timing ---- */

START_TEST(test_a_poll_fits_into_the_earlier_of_two_deadlines)
{
    static const struct {
        int64_t wanted_ms; /* It is -1 if the request has no poll time. */
        uint32_t timeout_ms;
        const char *envoy_timeout, *poll_time;
    } rows[] = {{0, 8000, NULL, "100"},       {-1, 8000, NULL, "5000"},  {9000, 8000, "3000", "2500"},
                {9000, 2000, "3000", "1500"}, {9000, 8000, "0", "7500"}, {9000, 8000, "soon", "7500"}};
    for (size_t i = 0; i < COUNT(rows); i++) {
        Mq__ReceiveMessageRequest *request = receive_request();
        request->long_polling_timeout =
            rows[i].wanted_ms < 0 ? NULL : values_duration(&memory, rows[i].wanted_ms);
        app.timeout_ms = rows[i].timeout_ms;
        app.envoy_timeout = rows[i].envoy_timeout;
        receive(request);
        expect_fields(next_pop(), "pollTime", rows[i].poll_time);
    }
}
END_TEST

START_TEST(test_a_pop_without_messages_or_leader_is_repeated_while_there_is_time)
{
    static const int32_t codes[] = {RC_SERVICE_NOT_AVAILABLE, RC_SUCCESS, RC_POLLING_TIMEOUT,
                                    RC_PULL_NOT_FOUND, RC_TOPIC_NOT_EXIST};
    struct grpc_call *call = receive(NULL);
    pass_time(4700);
    respond(next_pop(), codes[_i]);
    expect_after(PAUSE_MS, to_pipeline.count == 1);
    struct sent *pop = next_pop();
    expect_fields(pop, "pollTime", "200");
    pass_time(100);
    respond(pop, codes[_i]);
    if (_i == 0)
        expect_after(PAUSE_MS, !call->is_open);
    expect_response(call, _i == 0 ? MQ__CODE__HA_NOT_AVAILABLE : MQ__CODE__MESSAGE_NOT_FOUND, 0);
    ck_assert_uint_eq(failed_calls(), _i == 0);
}
END_TEST

START_TEST(test_any_other_refusal_of_a_pop_is_told_after_a_pause)
{
    static const int rows[][2] = {{RC_TOPIC_NOT_EXIST, MQ__CODE__TOPIC_NOT_FOUND},
                                  {RC_POLLING_FULL, MQ__CODE__TOO_MANY_REQUESTS},
                                  {RC_SUBSCRIPTION_GROUP_NOT_EXIST, MQ__CODE__CONSUMER_GROUP_NOT_FOUND}};
    rig.settings.auto_create_topic = false;
    for (size_t i = 0; i < COUNT(rows); i++) {
        struct grpc_call *call = receive(NULL);
        refuse(next_pop(), rows[i][0], "the cause");
        expect_after(PAUSE_MS, !call->is_open);
        expect_response(call, rows[i][1], 0);
        ck_assert_str_eq(status_of(call)->message,
                         i == 1 ? "too many polls wait for this topic" : "the cause");
    }
}
END_TEST

START_TEST(test_a_silent_leader_does_not_let_the_deadline_pass_or_keep_a_late_message)
{
    app.timeout_ms = 8000;
    struct grpc_call *call = receive(NULL);
    struct sent *pop = next_pop();
    if (_i == 1)
        rig_role(false, DL_NOBODY);
    expect_after(7750, !call->is_open);
    expect_response(call, _i == 0 ? MQ__CODE__MESSAGE_NOT_FOUND : MQ__CODE__HA_NOT_AVAILABLE, 0);
    answer_pop(pop, &(struct message){.body = STR("late")}, 1);
    expect_fields(take(&to_pipeline, CHANGE_MESSAGE_INVISIBLETIME), "offset", "5", "invisibleTime", "0",
                  FIELD_SUSPEND, "true", FIELD_FAILURE, NULL, FIELD_LITE_TOPIC, NULL);
    ck_assert_uint_eq(messaging_stats(messaging).calls, 0);
}
END_TEST

START_TEST(test_a_call_whose_client_has_gone_pops_no_more)
{
    struct grpc_call *call = receive(NULL);
    respond(next_pop(), RC_POLLING_TIMEOUT);
    cancel(call);
    cancel(receive(NULL));
    respond(next_pop(), RC_POLLING_TIMEOUT);
    cancel(receive(from_broker("far")));
    answer_route();
    ck_assert(messaging_stats(messaging).calls == 0 && to_groups.count == 0);

    struct grpc_call *pausing = receive(NULL), *popping = receive(NULL);
    respond(next_pop(), RC_POLLING_TIMEOUT);
    struct sent *pop = next_pop();
    terminate(&app, NULL);
    answer_pop(pop, &(struct message){.body = STR("late")}, 1);
    expect_response(popping, MQ__CODE__MESSAGE_NOT_FOUND, 0);
    expect_fields(take(&to_pipeline, CHANGE_MESSAGE_INVISIBLETIME), FIELD_SUSPEND, "true");
    pass_time(PAUSE_MS);
    expect_response(pausing, MQ__CODE__MESSAGE_NOT_FOUND, 0);
}
END_TEST

START_TEST(test_a_drain_answers_every_receive_at_once)
{
    struct grpc_call *failing = receive(filtered(7, "")), *popping = receive(NULL);
    next_pop();
    messaging_drain(messaging);
    expect_response(failing, MQ__CODE__ILLEGAL_FILTER_EXPRESSION, 0);
    expect_response(popping, MQ__CODE__MESSAGE_NOT_FOUND, 0);
    expect_response(receive(NULL), MQ__CODE__MESSAGE_NOT_FOUND, 0);
}
END_TEST

START_TEST(test_another_broker_group_is_polled_without_waiting_and_gets_the_renewals)
{
    Mq__ReceiveMessageRequest *request = from_broker("far");
    request->auto_renew = true;
    struct grpc_call *call = receive(request);
    answer_route();
    respond(take(&to_groups, POP_MESSAGE), RC_POLLING_TIMEOUT);
    pass_time(PAUSE_MS);
    struct sent *pop = take(&to_groups, POP_MESSAGE);
    expect_fields(pop, "pollTime", "0", "invisibleTime", "29999", FIELD_ONE_PER_KEY, "true");
    answer_pop(pop, &(struct message){.body = STR("job")}, 1);
    expect_response(call, MQ__CODE__OK, 1);
    pass_time(RENEWAL_PERIOD_MS);
    struct sent *renewal = take(&to_groups, CHANGE_MESSAGE_INVISIBLETIME);
    expect_fields(renewal, "extraInfo", "5 7 29999 0 0 far 1 5");
    ck_assert_str_eq(renewal->address, FAR_ADDRESS);

    struct grpc_call *absent = receive(from_broker("gone")), *refused = receive(from_broker("far"));
    answer_route();
    respond(take(&to_pipeline, GET_ROUTEINFO_BY_TOPIC), RC_NO_PERMISSION);
    pass_time(PAUSE_MS);
    expect_code(absent, TOPIC_NOT_FOUND);
    expect_code(refused, UNAUTHORIZED);
}
END_TEST

/* ---- messages that do not fit ---- */

static struct message plain(size_t bytes)
{
    return (struct message){.body = {letters(bytes), bytes}};
}

static struct message compressed(size_t bytes)
{
    struct message message = {0};
    uint8_t *body;
    ck_assert_int_eq(
        body_deflate("LZ4", (uint8_t *)letters(bytes), bytes, &body, &message.body.len, &message.sys_flag),
        0);
    message.body.p = text_of((struct str){(const char *)body, message.body.len});
    free(body);
    return message;
}

/* Answers a receive whose pop asks for `asked` messages. The transport takes `room` parts of the response. */
#define deliver(asked, room, ...) \
    deliver_messages(asked, room, (struct message[]){__VA_ARGS__}, COUNT(((struct message[]){__VA_ARGS__})))
static struct grpc_call *deliver_messages(const char *asked, uint32_t room, struct message *messages,
                                          size_t count)
{
    struct grpc_call *call = receive(NULL);
    struct sent *pop = next_pop();
    expect_fields(pop, "maxMsgNums", asked);
    call->room = room;
    answer_pop(pop, messages, count);
    return call;
}

static void expect_given_back(const char *offset, const char *how, const char *failure)
{
    expect_fields(take(&to_pipeline, CHANGE_MESSAGE_INVISIBLETIME), "offset", offset, "invisibleTime", "0",
                  how, "true", FIELD_FAILURE, failure);
}

START_TEST(test_a_response_ends_at_its_budget_and_later_pops_shrink_and_grow_again)
{
    rig.settings.pull_bytes_max = BUDGET;
    expect_response(deliver("32", 9, compressed(1000), plain(24)), MQ__CODE__OK, 2);
    struct grpc_call *call = deliver("32", 9, plain(500), compressed(500), plain(25), plain(1));
    expect_response(call, MQ__CODE__OK, 2);
    ck_assert_uint_eq(part(call, 2)->message->body.len, 500);
    expect_given_back("7", FIELD_SUSPEND, NULL);
    expect_given_back("8", FIELD_SUSPEND, NULL);

    Mq__ReceiveMessageRequest *other = receive_request();
    other->message_queue->topic = named("other");
    receive(other);
    expect_fields(next_pop(), "maxMsgNums", "32");

    expect_response(deliver("2", 9, compressed(5000), compressed(1)), MQ__CODE__OK, 1);
    expect_given_back("6", FIELD_SUSPEND, NULL);
    deliver("1", 9, plain(BUDGET / 2 + 1));
    const char *const asked[] = {"1", "2", "4", "8", "16", "32", "32"};
    for (size_t i = 0; i < COUNT(asked); i++)
        deliver(asked[i], 9, plain(BUDGET / 2));
}
END_TEST

START_TEST(test_a_message_that_no_response_can_carry_becomes_a_dead_letter)
{
    rig.settings.conns_max_bytes = (128 << 10) + 5000;
    struct message corrupt = {.body = STR("not compressed"), .sys_flag = SYS_COMPRESSED};
    expect_response(deliver("32", 9, corrupt, plain(1)), MQ__CODE__OK, 1);
    expect_fields(take(&to_pipeline, ACK_MESSAGE), "offset", "5", FIELD_DEAD_LETTER, "true", FIELD_FAILURE,
                  "1");
    expect_response(deliver("32", 9, compressed(5000)), MQ__CODE__OK, 1);
    expect_response(deliver("32", 9, compressed(5001), plain(1)), MQ__CODE__MESSAGE_NOT_FOUND, 0);
    expect_fields(take(&to_pipeline, ACK_MESSAGE), "offset", "5", FIELD_DEAD_LETTER, "true", FIELD_FAILURE,
                  "2");
    expect_given_back("6", FIELD_SUSPEND, NULL);

    Mq__ReceiveMessageRequest *request = receive_request();
    request->message_queue->topic = named("%DLQ%g");
    struct grpc_call *call = receive(request);
    answer_pop(next_pop(), &corrupt, 1);
    const Mq__Message *letter = part(call, 1)->message;
    ck_assert(str_eq(values_str(letter->body), corrupt.body));
    ck_assert(str_is(values_str(letter->user_properties[0]->key), DELIVERY_RAW_BODY));
}
END_TEST

START_TEST(test_a_response_without_memory_is_given_back_until_one_message_fails_twice)
{
    const char *out_of_memory = "3";
    ck_assert_int_eq(deliver("32", _i == 0 ? 1 : 3, plain(1), plain(1))->status, GRPC_RESOURCE_EXHAUSTED);
    expect_given_back("5", FIELD_SUSPEND, out_of_memory);
    expect_given_back("6", FIELD_SUSPEND, NULL);
    deliver("1", 0, plain(1)); /* Not even the status fits, which is not the message's fault. */
    expect_given_back("5", FIELD_SUSPEND, NULL);
    deliver("2", 1, plain(1));
    expect_given_back("5", FIELD_SUSPEND, out_of_memory);
    deliver("1", 1, plain(1));
    expect_given_back("5", FIELD_BACK_OFF, out_of_memory);
    deliver("1", 1, plain(1), plain(1));
    expect_given_back("5", FIELD_SUSPEND, out_of_memory);
    expect_given_back("6", FIELD_SUSPEND, NULL);
    ck_assert(failed_calls() == 5 && messaging_stats(messaging).calls == 0);
}
END_TEST

/* Answers a receive with a message that is too large for one step, while the network threads have too much to do. */
static struct grpc_call *begin_large(const char *topic, bool is_compressed)
{
    Mq__ReceiveMessageRequest *request = receive_request();
    request->message_queue->topic = named(topic);
    struct grpc_call *call = receive(request);
    struct message message = (is_compressed ? compressed : plain)(STREAM_SMALL_BYTES + 1);
    queued_for_threads = LARGE_RESPONSES_QUEUED_MAX;
    answer_pop(next_pop(), &message, 1);
    ck_assert_uint_eq(call->count, 0);
    return call;
}

START_TEST(test_a_turn_writes_one_large_response_and_topics_take_turns)
{
    struct grpc_call *calls[5];
    for (size_t i = 0; i < COUNT(calls); i++)
        calls[i] = begin_large(i < 4 ? "T" : "other", _i);
    ck_assert_uint_gt(rig.f.counters->cold_read_bytes, 0);
    queued_for_threads--;
    skip_time(1);
    static const size_t order[] = {0, 4, 1, 2, 3};
    for (size_t i = 0; i < COUNT(order); i++) {
        rig_until(calls[order[i]]->count > 0);
        for (size_t later = i + 1; later < COUNT(order); later++)
            ck_assert_uint_eq(calls[order[later]]->count, 0);
        ck_assert_uint_eq(part(calls[order[i]], 1)->message->body.len, STREAM_SMALL_BYTES + 1);
    }
    ck_assert_uint_eq(rig.f.counters->cold_read_bytes, 0);
}
END_TEST

START_TEST(test_a_larger_response_holds_up_the_next_for_more_turns)
{
    struct grpc_call *first = receive(NULL), *second = receive(NULL);
    struct message message = plain(4 * JOB_TURN_BYTES);
    queued_for_threads = LARGE_RESPONSES_QUEUED_MAX;
    answer_pop(next_pop(), &message, 1);
    answer_pop(next_pop(), &message, 1);
    queued_for_threads--;
    skip_time(1);
    rig_until(first->count > 0);
    uint32_t turns = 0;
    for (; second->count == 0 && turns < 100; turns++)
        loop_turn(rig.f.loop, 0);
    ck_assert_uint_eq(turns, 4);
}
END_TEST

START_TEST(test_a_large_response_does_not_wait_for_ever_or_outlive_its_call)
{
    struct grpc_call *call = begin_large("T", true);
    if (_i == 1)
        cancel(call);
    if (_i == 2)
        messaging_drain(messaging);
    pass_time(2 * STEP_MS);
    if (_i == 0)
        ck_assert_uint_eq(part(call, 1)->message->body.len, STREAM_SMALL_BYTES + 1);
    else
        expect_given_back("5", FIELD_SUSPEND, NULL);
    ck_assert_uint_eq(rig.f.counters->cold_read_bytes, 0);
}
END_TEST

START_TEST(test_a_full_pop_is_delivered_whole_and_nothing_beyond_it)
{
    struct message messages[POP_MESSAGES_MAX + 1];
    for (size_t i = 0; i < COUNT(messages); i++)
        messages[i] = plain(1);
    expect_response(deliver_messages("32", RESPONSES_MAX, messages, COUNT(messages)), MQ__CODE__OK,
                    POP_MESSAGES_MAX);
    struct grpc_call *call = receive(NULL);
    succeed_with(next_pop(), STR("no message"), NULL);
    expect_response(call, MQ__CODE__MESSAGE_NOT_FOUND, 0);
}
END_TEST

START_TEST(test_the_digest_is_a_crc_only_where_the_sdk_writes_it_alike)
{
    static const struct {
        const char *language, *body, *digest;
    } rows[] = {{"JAVA", "123456789", "CBF43926"},
                {"PYTHON", "123456789", "CBF43926"},
                {"JAVA", "33", "A6216D9"},
                {"GO", "33", "A6216D9"},
                {"CPP", "33", "0A6216D9"},
                {"PYTHON", "33", "182BE0C5CDCD5072BB1864CDEE4D3D6E"},
                {"HTTP", "123456789", "25F9E794323B453885F5181F1B624D0B"},
                {"PHP", "123456789", "25F9E794323B453885F5181F1B624D0B"}};
    app.language = rows[_i].language;
    struct grpc_call *call = deliver("32", 9, {.body = str_of(rows[_i].body)});
    const Mq__Digest *digest = part(call, 1)->message->system_properties->body_digest;
    ck_assert_str_eq(digest->checksum, rows[_i].digest);
    ck_assert_int_eq(digest->type, _i < 5 ? MQ__DIGEST_TYPE__CRC32 : MQ__DIGEST_TYPE__MD5);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("receive");
    TCase *tc = add_case(suite, "gateway", open_gateway, close_gateway);
    tcase_add_test(tc, test_a_receive_becomes_a_pop_of_all_queues);
    tcase_add_test(tc, test_a_request_outside_the_limits_is_refused_after_a_pause);
    tcase_add_test(tc, test_a_filter_must_name_something_and_a_lite_group_takes_none);
    tcase_add_loop_test(tc, test_a_lite_consumer_is_known_by_its_type_or_its_group, 0, 3);
    tcase_add_test(tc, test_a_lite_consumer_of_go_is_a_push_consumer_without_renewals);
    tcase_add_loop_test(tc, test_the_leader_corrects_a_replica_that_does_not_know_a_lite_group, 0, 2);
    tcase_add_test(tc, test_a_poll_fits_into_the_earlier_of_two_deadlines);
    tcase_add_loop_test(tc, test_a_pop_without_messages_or_leader_is_repeated_while_there_is_time, 0, 5);
    tcase_add_test(tc, test_any_other_refusal_of_a_pop_is_told_after_a_pause);
    tcase_add_loop_test(tc, test_a_silent_leader_does_not_let_the_deadline_pass_or_keep_a_late_message, 0, 2);
    tcase_add_test(tc, test_a_call_whose_client_has_gone_pops_no_more);
    tcase_add_test(tc, test_a_drain_answers_every_receive_at_once);
    tcase_add_test(tc, test_another_broker_group_is_polled_without_waiting_and_gets_the_renewals);
    tcase_add_test(tc, test_a_response_ends_at_its_budget_and_later_pops_shrink_and_grow_again);
    tcase_add_test(tc, test_a_message_that_no_response_can_carry_becomes_a_dead_letter);
    tcase_add_loop_test(tc, test_a_response_without_memory_is_given_back_until_one_message_fails_twice, 0, 2);
    tcase_add_loop_test(tc, test_a_turn_writes_one_large_response_and_topics_take_turns, 0, 2);
    tcase_add_test(tc, test_a_larger_response_holds_up_the_next_for_more_turns);
    tcase_add_loop_test(tc, test_a_large_response_does_not_wait_for_ever_or_outlive_its_call, 0, 3);
    tcase_add_test(tc, test_a_full_pop_is_delivered_whole_and_nothing_beyond_it);
    tcase_add_loop_test(tc, test_the_digest_is_a_crc_only_where_the_sdk_writes_it_alike, 0, 8);
    return run_suite(suite);
}
