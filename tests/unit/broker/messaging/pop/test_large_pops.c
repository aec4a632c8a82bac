/* Java's POP consumer gets more than the 32 messages that it asks for, but never holds more than its settings allow. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/messaging/consume/steps.h"
#include "broker/messaging/pop/view.h"
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "common/protocol/pop.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define FIRST_ACK 100
#define SETTINGS(interval, pop_threshold)                                                             \
    "pullInterval:\"" interval "\",popThresholdForQueue:\"" pop_threshold                             \
    "\",consumeMessageBatchMaxSize:\"1\",pullThresholdForQueue:\"1000\",pullThresholdForTopic:\"-1\"" \
    ",pullThresholdSizeForQueue:\"100\",pullThresholdSizeForTopic:\"-1\",consumeConcurrentlyMaxSpan:" \
    "\"2000\""

static uint64_t first_pop_ms;

static void ask_pop(const char *count)
{
    rig_again(ASKED);
    rig_ask(ASKED, POP_MESSAGE, QUEUE, "maxMsgNums", count, "invisibleTime", "600000", "order", "false");
}

static uint32_t count_answered()
{
    succeeds(await_answer());
    struct str body = rig_answer(ASKED)->body;
    uint32_t count = 0;
    for (size_t at = 0; at < body.len; at += get_be32(body.p + at))
        count++;
    return count;
}

static uint32_t count_popped()
{
    ask_pop("32");
    return count_answered();
}

static void respond(int32_t code, const char *body)
{
    struct remoting_cmd response = {
        .code = code, .opaque = decoded(connections[1].last)->opaque, .body = str_of(body)};
    pushes_on_response(rig.m.pushes, &(struct request){.cmd = &response, .handle.id = 1});
}

/* The consumer tells these settings, and then holds the first 32 messages. */
static void begin_with(const char *settings)
{
    connections[1].awaited_code = GET_CONSUMER_RUNNING_INFO;
    heartbeat("c", "g", PUSHES, "T", "*");
    store_messages("T", 0, 300, "");
    ask_pop("32");
    rig_settle();
    respond(RC_SUCCESS, formatted("{properties:{%s}}", settings));
    ck_assert_uint_eq(count_answered(), 32);
    first_pop_ms = (uint64_t)rig_number(ASKED, "popTime");
}

/* Acknowledges the first messages, without a commit. */
static void send_acks(uint32_t count)
{
    for (uint32_t i = 0; i < count; i++) {
        char handle[POP_HANDLE_MAX];
        pop_handle_format(
            &(struct pop_handle){.broker = STR("broker-a"), .offset = i, .pop_time_ms = first_pop_ms},
            handle);
        rig_ask(FIRST_ACK + (int32_t)i, ACK_MESSAGE, QUEUE, "offset", text(i), "extraInfo", handle);
    }
}

static const struct {
    const char *settings;
    uint32_t count;
} rows[] = {{SETTINGS("0", "96"), 64}, {SETTINGS("0", "95"), 32}, {SETTINGS("1", "96"), 32}, {"", 32}};

START_TEST(the_settings_decide)
{
    begin_with(rows[_i].settings);
    ck_assert_uint_eq(count_popped(), rows[_i].count);
}
END_TEST

START_TEST(a_slow_listener_holds_no_more_than_128_messages)
{
    begin_with(SETTINGS("0", "96"));
    ck_assert_uint_eq(count_popped(), 64);
    ck_assert_uint_eq(count_popped(), 32);
}
END_TEST

/* With _i = 1, the acks are committed before the pop. */
START_TEST(each_ack_makes_room_for_one_more)
{
    begin_with(SETTINGS("0", "96"));
    ck_assert_uint_eq(count_popped(), 64);
    send_acks(20);
    if (_i == 1)
        rig_settle_until(rig_answered(FIRST_ACK + 19));
    ck_assert_uint_eq(count_popped(), 52);
    rig_expect(FIRST_ACK + 19, RC_SUCCESS);
    ck_assert_uint_eq(count_popped(), 32);
}
END_TEST

/* The acks have not been proposed yet, or with _i = 1 they are in the log. */
START_TEST(acks_that_a_change_of_leader_has_failed_make_no_room)
{
    begin_with(SETTINGS("0", "96"));
    ck_assert_uint_eq(count_popped(), 64);
    send_acks(20);
    if (_i == 1)
        steps_flush(rig.m.pops->steps);
    rig_role(false, OTHER);
    rig_lose(ERR_LOST);
    skip_ms(STEPS_LINGER_MS);
    const struct dispatcher *d = dispatcher_find(rig.m.pops, STR("g"), topic_named("T")->uid);
    ck_assert(view_held(d) == 96 && d->users == 0);
}
END_TEST

/* The same at a stop. It frees the dispatcher, which asserts that it has no users. */
START_TEST(a_stop_ends_the_acks_that_linger)
{
    begin_with(SETTINGS("0", "96"));
    send_acks(20);
    if (_i == 1)
        steps_flush(rig.m.pops->steps);
    ck_assert_uint_eq(view_held(dispatcher_find(rig.m.pops, STR("g"), topic_named("T")->uid)), 12);
    rig_end();
}
END_TEST

START_TEST(other_pops_get_what_they_ask_for)
{
    begin_with(SETTINGS("0", "96"));
    send_acks(32);
    ask_pop("31");
    ck_assert_uint_eq(count_answered(), 31);
    rig.language = LANG_GO;
    ck_assert_uint_eq(count_popped(), 32);
}
END_TEST

/* The consumer is asked again while it gets large pops. With _i = 1, its answer is malformed. */
START_TEST(a_failed_question_ends_large_pops_and_keeps_the_retry_limit)
{
    begin_with(SETTINGS("0", "96") ",maxReconsumeTimes:\"3\"");
    send_acks(32);
    skip_ms(LARGE_PULLS_VALID_MS / 2);
    ck_assert_uint_eq(count_popped(), 64);
    ck_assert_uint_eq(connections[1].received, 2);
    respond(_i == 0 ? RC_SYSTEM_ERROR : RC_SUCCESS, "{");
    const struct client_settings *settings = clients_settings(rig.f.clients, STR("g"), STR("c"));
    ck_assert(!settings->takes_large_pulls && settings->has_retry_limit && settings->retry_limit == 3);
}
END_TEST

int main()
{
    Suite *suite = suite_create("pop/large");
    TCase *tc = clocked_case(suite, begin_clocked);
    tcase_add_loop_test(tc, the_settings_decide, 0, COUNT(rows));
    tcase_add_test(tc, a_slow_listener_holds_no_more_than_128_messages);
    tcase_add_loop_test(tc, each_ack_makes_room_for_one_more, 0, 2);
    tcase_add_loop_test(tc, acks_that_a_change_of_leader_has_failed_make_no_room, 0, 2);
    tcase_add_loop_test(tc, a_stop_ends_the_acks_that_linger, 0, 2);
    tcase_add_test(tc, other_pops_get_what_they_ask_for);
    tcase_add_loop_test(tc, a_failed_question_ends_large_pops_and_keeps_the_retry_limit, 0, 2);
    return run_suite(suite);
}
