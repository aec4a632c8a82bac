/* The limits, timing and failures of pops and acks on lite topics. Client c of group g subscribes to "a" and "b". */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "common/protocol/grpc_fields.h"
#include "tests/unit/broker/messaging/lite/lite_requests.h"

static void begin(void)
{
    begin_lite();
    subscribe("g", "c", "a");
    subscribe("g", "c", "b");
}

static uint32_t popped_count(void)
{
    uint32_t numbers[32];
    return pulled(numbers);
}

START_TEST(a_response_has_the_fields_of_an_ordered_pop)
{
    fill("a", 2);
    ck_assert_uint_eq(pops("0 1", NULL), clock_wall_ms());
    ck_assert(rig_number(ASKED, "invisibleTime") == 60000 && rig_number(ASKED, "reviveQid") == 999);
    expect_field(rig_answer(ASKED), "orderCountInfo", "0;0");
    const struct flow_total *total = flows_total(rig.m.flows, topic_named("T")->uid, STR("g"));
    ck_assert(total && total->messages == 2 && total->bytes == rig_answer(ASKED)->body.len);
    ck_assert_ptr_nonnull(
        state_reader(rig.f.state, &(struct reader_id){topic_named("T")->uid, STR(READER_ALL_LITE_TOPICS),
                                                      STR("g"), STR("")}));
    ck_assert_uint_eq(pops("", NULL), clock_wall_ms());
    ck_assert(!remoting_has(rig_answer(ASKED), "orderCountInfo"));
}
END_TEST

START_TEST(a_member_that_unregisters_keeps_no_pop)
{
    ask_pop(HELD, WAITS);
    succeeds(call(UNREGISTER_CLIENT, "clientID", "other", "consumerGroup", "g"));
    ck_assert(!rig_answered(HELD));
    succeeds(call(UNREGISTER_CLIENT, "clientID", "c", "consumerGroup", "g"));
    rig_expect(HELD, RC_POLLING_TIMEOUT);
}
END_TEST

#define CROWD 100

static int count_served(void)
{
    int count = 0;
    for (int i = 0; i < CROWD; i++)
        count += rig_answered(HELD + i);
    return count;
}

/* The groups are wildcard groups, or subscribe, or are half and half. */
START_TEST(a_send_tells_only_a_few_readers_within_apply)
{
    for (int i = 0; i < CROWD; i++) {
        const char *group = formatted("g%d", i);
        bool is_wildcard = _i == 2 ? i % 2 : _i;
        bind_group(group, is_wildcard ? WILDCARD : "");
        if (!is_wildcard)
            subscribe(group, "c", "a");
        ask_pop(HELD + i, "consumerGroup", group, WAITS);
        rig_settle();
    }
    rig_again(ASKED);
    rig_ask(ASKED, SEND_MESSAGE, SEND_FIELDS("T", "0", PROP_LITE_TOPIC "\1a\2"));
    run_loop();
    ck_assert_uint_gt(rig_commit(), 0);
    ck_assert_uint_lt(CROWD - hold_count(rig.m.hold), CROWD / 2);
    rig_settle();
    ck_assert_int_eq(count_served(), CROWD);
}
END_TEST

START_TEST(a_push_consumer_gets_one_message_of_each_lite_topic_at_a_time)
{
    fill("a", 3);
    fill("b", 3);
    uint64_t pop_ms = pops("0 0", FIELD_ONE_PER_KEY, "true");
    pops("", FIELD_ONE_PER_KEY, "true");
    succeeds(ack(0, pop_ms, NULL));
    pops("1", FIELD_ONE_PER_KEY, "true");
}
END_TEST

START_TEST(a_pop_of_apaches_proxy_is_that_of_a_push_consumer)
{
    fill("a", 3);
    expect_popped(call(POP_LITE_MESSAGE, "consumerGroup", "g", "topic", "T", "clientId", "c", "maxMsgNum",
                       "32", "invisibleTime", "60000"),
                  "0");
}
END_TEST

START_TEST(the_fields_of_a_pop_have_limits)
{
    static const char *const rows[][3] = {
        {"maxMsgNum", "1", "0"}, {"invisibleTime", "1", "0"}, {"invisibleTime", "604800000", "604800001"}};
    for (int i = 0; i < COUNT(rows); i++) {
        pops("", rows[i][0], rows[i][1]);
        refused(pop_with(rows[i][0], rows[i][2]), rows[i][0]);
    }
    refused(pop_with("consumerGroup", filler(GROUP_NAME_MAX + 1)), "too long");
    refused(pop_with("topic", filler(TOPIC_NAME_MAX + 1)), "too long");
    for (size_t bytes = 4096; bytes <= 4097; bytes++)
        ck_assert_int_eq(ask_with_body(POP_LITE_MESSAGE, filler(bytes), "consumerGroup", "g", "topic", "T",
                                       "clientId", "c", "maxMsgNum", "1", "invisibleTime", "1"),
                         bytes == 4096 ? RC_POLLING_TIMEOUT : RC_INVALID_PARAMETER);
    configure_group("g", "consumeEnable:false");
    refused(pop_with(NULL), "consumeEnable");
}
END_TEST

START_TEST(a_response_is_limited_by_bytes_but_never_empty)
{
    fill("a", 3);
    send_lite("b", 7);
    int64_t size =
        light_row_at(light_find(rig.f.state, (struct light_name){topic_named("T")->uid, STR("a")}), 0).size;
    rig.settings.pull_bytes_max = _i == 0 ? 1 : 3 * size + 1 - _i;
    pops(_i == 0 ? "0" : _i == 1 ? "0 1 2" : "0 1", NULL);
    pops("7", NULL);
}
END_TEST

START_TEST(a_lite_topic_that_does_not_fit_ends_the_response)
{
    subscribe("g", "c", "small");
    fill("a", 1);
    succeeds(ask_with_body(SEND_MESSAGE, filler(2000), SEND_FIELDS("T", "0", PROP_LITE_TOPIC "\1b\2")));
    send_lite("small", 7);
    rig.settings.pull_bytes_max = 1024;
    pops("0", NULL);
}
END_TEST

START_TEST(a_response_is_limited_by_count)
{
    fill("a", 2);
    send_lite("b", 7);
    pops("0 1", "maxMsgNum", "2");
    pops("7", "maxMsgNum", "2");
}
END_TEST

/* A lite topic has at most 32 messages in flight, acknowledged ones included. */
START_TEST(acknowledged_messages_count_against_no_limit_of_the_response)
{
    fill("a", 3);
    uint64_t pop_ms = pops("0 1 2", NULL);
    succeeds(ack(1, pop_ms, NULL));
    skip_ms(MINUTE_MS + 1);
    pops("0 2", "maxMsgNum", "2");
}
END_TEST

START_TEST(a_message_is_invisible_for_its_time_also_under_the_next_leader)
{
    fill("a", 1);
    pops("0", "invisibleTime", "5000");
    skip_ms(3000);
    if (_i)
        lead_again();
    ask_pop(HELD, WAITS);
    skip_ms(1999);
    ck_assert(!rig_answered(HELD));
    skip_ms(2);
    rig_expect(HELD, RC_SUCCESS);
}
END_TEST

START_TEST(a_follower_starts_the_invisible_time_when_it_applies_the_pop)
{
    fill("a", 1);
    ask_pop(HELD, "invisibleTime", "5000");
    rig_role(false, DL_NOBODY);
    skip_ms(0);
    skip_ms(5001);
    rig_role(true, SELF);
    pops("0", NULL);
}
END_TEST

START_TEST(a_pop_waits_as_long_as_it_may)
{
    ask_pop(HELD, "pollTime", _i ? "99000" : "2000");
    skip_ms(1000);
    lead_again(); /* The time counts from the request's arrival. */
    skip_ms(_i ? 33999 : 999);
    ck_assert(!rig_answered(HELD));
    pass_ms(201);
    rig_expect(HELD, RC_POLLING_TIMEOUT);
}
END_TEST

START_TEST(a_pop_that_cannot_be_held_is_told_so)
{
    fill_hold();
    ck_assert_int_eq(pop_with(WAITS), RC_POLLING_FULL);
}
END_TEST

START_TEST(each_client_is_woken_only_by_its_own_lite_topics)
{
    subscribe("g", "d", "x");
    bind_group("h", "");
    subscribe("h", "c", "y");
    ask_pop(HELD, WAITS);
    ask_pop(HELD + 1, WAITS, "clientId", "d");
    ask_pop(HELD + 2, WAITS, "consumerGroup", "h");
    static const char *const names[] = {"a", "x", "y"};
    for (int32_t i = 0; i < 3; i++) {
        ck_assert_uint_eq(hold_count(rig.m.hold), 3 - (uint64_t)i);
        send_lite(names[i], 0);
        rig_expect(HELD + i, RC_SUCCESS);
    }
}
END_TEST

START_TEST(a_waiting_pop_is_woken_by_a_reset)
{
    if (_i)
        bind_group("g", WILDCARD);
    fill("a", 1);
    succeeds(ack(0, pops("0", NULL), NULL));
    ask_pop(HELD, WAITS);
    succeeds(call(INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "timestamp", "0"));
    rig_settle();
    rig_expect(HELD, RC_SUCCESS);
}
END_TEST

START_TEST(two_pops_do_not_propose_the_same_lite_topic)
{
    subscribe("g", "d", "a");
    pops("", NULL);
    fill("a", 1);
    ask_pop(HELD, NULL);
    ask_pop(HELD + 1, WAITS, "clientId", "d");
    ck_assert_uint_eq(rig.pending_count, 1);
    rig_lose(ERR_TIMEOUT);
    rig_expect(HELD, RC_SERVICE_NOT_AVAILABLE);
    skip_ms(100);
    rig_expect(HELD + 1, RC_SUCCESS);
}
END_TEST

enum event { CLIENT_GOES, CLIENT_HAS_GONE, LEADER_CHANGES, LEASE_ENDS, HAND_OVER, USER_IS_DELETED, EVENTS };

START_TEST(a_waiting_pop_takes_nothing_without_its_client_its_leader_or_its_right)
{
    if (_i == USER_IS_DELETED)
        require_users();
    if (_i == CLIENT_HAS_GONE)
        close_connection(1);
    ask_pop(HELD, WAITS);
    if (_i == CLIENT_GOES)
        close_connection(1);
    if (_i == USER_IS_DELETED)
        revoke_user();
    rig_settle();
    rig.conn_id = 2;
    rig_ask(ASKED + 8, SEND_MESSAGE, SEND_FIELDS("T", "0", PROP_LITE_TOPIC "\1a\2"));
    if (_i == LEADER_CHANGES)
        rig_role(false, OTHER);
    rig.lease = rig.lease && _i != LEASE_ENDS;
    rig.transferring = _i == HAND_OVER;
    rig.proposed = 0;
    rig_commit();
    ck_assert(rig.pending_count == 0 && hold_count(rig.m.hold) == 0);
    ck_assert_int_eq(rig_answered(HELD), _i == USER_IS_DELETED);
    rig.lease = true;
    rig.transferring = false;
    pass_ms(100);
    if (_i >= LEASE_ENDS)
        rig_expect(HELD, _i == USER_IS_DELETED ? RC_NO_PERMISSION : RC_SUCCESS);
}
END_TEST

START_TEST(a_pop_or_ack_whose_entry_is_lost_starts_over)
{
    fill("a", 1);
    ask_pop(ASKED, NULL);
    rig_lose(_i ? ERR_LOST : ERR_NOT_LEADER);
    uint64_t pop_ms = expect_popped(await_answer(), "0");
    ask_about(ACK_MESSAGE, 0, pop_ms, NULL);
    rig_lose(_i ? ERR_LOST : ERR_NOT_LEADER);
    succeeds(await_answer());
    ck_assert(counts().leases == 0 && !remoting_has(rig_answer(ASKED), "popTime"));
}
END_TEST

static const struct {
    int err;
    int32_t code;
    bool is_failure;
} read_errors[] = {{ERR_IO, RC_SYSTEM_ERROR, true},
                   {ERR_DAMAGED, RC_SYSTEM_ERROR, true},
                   {ERR_BUSY, RC_SYSTEM_BUSY, false},
                   {ERR_NOT_FOUND, RC_POLLING_TIMEOUT, false}};

START_TEST(a_message_that_cannot_be_read_is_reported)
{
    fill("a", 1);
    rig.cold = true;
    ask_pop(ASKED, NULL);
    rig_settle();
    rig_read_done(read_errors[_i].err);
    ck_assert_int_eq(await_answer(), read_errors[_i].code);
    ck_assert_uint_eq(counted(delivery_failures), read_errors[_i].is_failure);
}
END_TEST

START_TEST(a_user_that_is_deleted_during_the_read_gets_no_message)
{
    require_users();
    fill("a", 1);
    rig.cold = true;
    ask_pop(HELD, NULL);
    revoke_user();
    rig_settle();
    rig_read_done(0);
    rig_expect(HELD, RC_NO_PERMISSION);
}
END_TEST

/* ---- retries and dead letters ---- */

START_TEST(a_pop_may_set_its_own_number_of_attempts)
{
    fill("a", 2);
    nack(0, pops("0", "maxMsgNum", "1", FIELD_MAX_ATTEMPTS, "1"));
    pops("1", FIELD_MAX_ATTEMPTS, "1");
    ck_assert_uint_eq(rig_end_of("%DLQ%g", 0), 1);
}
END_TEST

START_TEST(a_suspended_message_does_not_join_the_retry_of_an_earlier_one)
{
    fill("a", 2);
    uint64_t pop_ms = pops("0 1", NULL);
    succeeds(change(0, pop_ms, "invisibleTime", "0", FIELD_SUSPEND, _i ? "true" : "false"));
    succeeds(change(1, pop_ms, "invisibleTime", "0", FIELD_SUSPEND, "true"));
    pops(_i ? "0 1" : "0", NULL);
}
END_TEST

START_TEST(a_renewal_holds_back_no_message_that_has_attempts_left)
{
    fill("a", 1);
    uint64_t pop_ms = pops("0", NULL);
    nack(0, pop_ms);
    ask_about(CHANGE_MESSAGE_INVISIBLETIME, 0, pop_ms - 1, "invisibleTime", "60000", FIELD_KEEP_HANDLE,
              "true");
    ask_pop(HELD, NULL);
    ck_assert_int_eq(await_answer(), RC_NO_MESSAGE);
    rig_expect(HELD, RC_SUCCESS);
}
END_TEST

START_TEST(a_last_attempt_takes_no_other_lite_topic_along)
{
    fill("a", 1);
    nack(0, pops("0", NULL));
    nack(0, pops("0", NULL));
    send_lite("b", 7);
    pops("0", NULL);
    pops("7", NULL);
}
END_TEST

START_TEST(a_last_attempt_that_is_put_back_wakes_the_next_pop)
{
    fill("a", 1);
    nack(0, pops("0", NULL));
    pops("0", NULL);
    ask_pop(HELD, WAITS);
    ask_pop(HELD + 1, WAITS);
    uint64_t pop_ms = (uint64_t)rig_number(ASKED, "popTime");
    rig_ask(HELD + 2, SEND_MESSAGE, SEND_FIELDS("T", "0", PROP_LITE_TOPIC "\1b\2"));
    nack(0, pop_ms);
    rig_expect(HELD, RC_SUCCESS);
    rig_expect(HELD + 1, RC_SUCCESS);
}
END_TEST

START_TEST(a_dead_letter_names_its_origin_and_its_attempts)
{
    succeeds(call(SEND_MESSAGE, SEND_FIELDS("T", "1", PROP_LITE_TOPIC "\1a\2" PROP_RETRY_TOPIC "\1old\2"),
                  "sysFlag", text(MESSAGE_ONCE)));
    char id[MESSAGE_ID_CHARS + 1];
    ck_assert(str_copy(remoting_str(rig_answer(ASKED), "msgId"), id, sizeof id));
    succeeds(pop_with(NULL));
    nack(0, (uint64_t)rig_number(ASKED, "popTime"));
    succeeds(pop_with(NULL));
    uint64_t pop_ms = (uint64_t)rig_number(ASKED, "popTime");
    skip_ms(SECOND_MS);
    rig.f.store_host.sin_port++;
    succeeds(ack(0, pop_ms, FIELD_DEAD_LETTER, "true"));
    succeeds(pull("g", "%DLQ%g", 0, 0));
    struct message m = first_message();
    ck_assert(m.reconsume_times == 2 && m.store_ms == clock_wall_ms());
    ck_assert(!(m.sys_flag & (MESSAGE_ONCE | SYS_DISPATCH)) && m.store.sin_port == rig.f.store_host.sin_port);
    expect_text(message_property(m.properties, PROP_RETRY_TOPIC), "T");
    struct str origin = message_property(m.properties, PROP_ORIGIN_ID);
    expect_text(((struct str){origin.p + 16, origin.len - 16}), id + 16); /* Its position follows the host. */
}
END_TEST

START_TEST(a_dead_letter_that_cannot_be_read_stays_unless_it_was_deleted)
{
    create_topic("%DLQ%g", 1, "");
    fill("a", 1);
    nack(0, pops("0", FIELD_MAX_ATTEMPTS, "1"));
    rig.cold = true;
    ask_pop(ASKED, FIELD_MAX_ATTEMPTS, "1");
    rig_read_done(_i ? ERR_NOT_FOUND : ERR_IO);
    ck_assert_int_eq(await_answer(), _i ? RC_POLLING_TIMEOUT : RC_SYSTEM_ERROR);
    ck_assert(counts().leases == !_i && counted(delivery_failures) == !_i && rig_end_of("%DLQ%g", 0) == 0);
}
END_TEST

START_TEST(a_repetition_has_at_most_32_messages_and_no_new_ones)
{
    bind_group("g", WILDCARD);
    store_many(PROP_LITE_TOPIC, "t", 40, 40, clock_wall_ms());
    succeeds(pop_with("attemptId", "x"));
    ck_assert_uint_eq(popped_count(), 32);
    succeeds(pop_with("attemptId", "y", "maxMsgNum", "3"));
    succeeds(pop_with("attemptId", "x", "maxMsgNum", "1"));
    ck_assert_uint_eq(popped_count(), 32);
    succeeds(pop_with("attemptId", "y"));
    ck_assert_uint_eq(popped_count(), 3);
}
END_TEST

/* Two pops of one client have used the same id, so together they have more than a response holds. */
START_TEST(a_repetition_of_two_responses_is_cut_at_32_messages)
{
    ask_pop(HELD, WAITS, "attemptId", "x");
    ask_pop(HELD + 1, WAITS, "attemptId", "x");
    subscribe("g", "c", "a0");
    subscribe("g", "c", "b0");
    store_many(PROP_LITE_TOPIC, "a", 20, 1, clock_wall_ms());
    store_many(PROP_LITE_TOPIC, "b", 20, 1, clock_wall_ms());
    succeeds(pop_with("attemptId", "x"));
    ck_assert_uint_eq(popped_count(), 32);
}
END_TEST

enum repeater { SAME_CLIENT, OTHER_CLIENT, HAS_UNSUBSCRIBED, HAS_RENEWED, HAS_WAITED, REPEATERS };

START_TEST(only_a_lost_response_is_repeated)
{
    if (_i == HAS_WAITED)
        ask_pop(HELD + 1, WAITS, "attemptId", "x");
    if (_i == HAS_WAITED)
        ask_pop(HELD, WAITS, "attemptId", "x");
    fill("a", 1);
    if (_i == HAS_WAITED) {
        ck_assert(rig_answered(HELD) != rig_answered(HELD + 1));
        return;
    }
    uint64_t pop_ms = pops("0", "attemptId", "x");
    if (_i == HAS_UNSUBSCRIBED)
        succeeds(control("PARTIAL_REMOVE", "liteTopicSet:[\"a\"]"));
    if (_i == HAS_RENEWED)
        succeeds(change(0, pop_ms, "invisibleTime", "60000"));
    pops(_i == SAME_CLIENT ? "0" : "", "attemptId", "x", "clientId", _i == OTHER_CLIENT ? "d" : "c");
}
END_TEST

/* ---- acks and changes ---- */

START_TEST(bad_handles_and_times_are_refused)
{
    fill("a", 2);
    uint64_t pop_ms = pops("0 1", NULL);
    refused(ack(0, pop_ms, "offset", "1"), "contradicts");
    refused(ack(0, pop_ms, "queueId", "1"), "contradicts");
    refused(ack(0, pop_ms, "extraInfo", "0 1 1 0 0 broker-a 0 0"), "not that of a lite topic");
    refused(ack(0, pop_ms, "extraInfo", "0 1 1 999 0 broker-a 1 0", "queueId", "1"),
            "not that of a lite topic");
    refused(ack(0, pop_ms, "extraInfo", "0 1 1 999 0 broker-b 0 0"), "another broker group");
    refused(ack(0, pop_ms, "liteTopic", "a b"), "1 to 64 characters");
    refused(ack(0, pop_ms, "consumerGroup", "missing"), "does not exist");
    ck_assert_int_eq(ack(2, pop_ms, FIELD_DEAD_LETTER, "true"), RC_NO_MESSAGE);
    ck_assert_ptr_null(topic_named("%DLQ%g"));
    refused(change(0, pop_ms, "invisibleTime", "-1"), "invisibleTime");
    refused(change(0, pop_ms, "invisibleTime", "604800001"), "invisibleTime");
    succeeds(change(0, pop_ms, "invisibleTime", "604800000", FIELD_DEAD_LETTER, "true"));
    ck_assert(rig_number(ASKED, "invisibleTime") == 604800000 && rig_number(ASKED, "reviveQid") == 999);
    ck_assert_ptr_null(topic_named("%DLQ%g"));
}
END_TEST

START_TEST(the_back_off_grows_with_the_attempts)
{
    fill("a", 1);
    nack(0, pops("0", NULL));
    uint64_t pop_ms = pops("0", NULL);
    succeeds(change(0, pop_ms, FIELD_BACK_OFF, "true"));
    ck_assert_int_eq(rig_number(ASKED, "invisibleTime"), 30000);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lite/deliveries");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, a_response_has_the_fields_of_an_ordered_pop);
    tcase_add_test(tc, a_member_that_unregisters_keeps_no_pop);
    tcase_add_loop_test(tc, a_send_tells_only_a_few_readers_within_apply, 0, 3);
    tcase_add_test(tc, a_push_consumer_gets_one_message_of_each_lite_topic_at_a_time);
    tcase_add_test(tc, a_pop_of_apaches_proxy_is_that_of_a_push_consumer);
    tcase_add_test(tc, the_fields_of_a_pop_have_limits);
    tcase_add_loop_test(tc, a_response_is_limited_by_bytes_but_never_empty, 0, 3);
    tcase_add_test(tc, a_lite_topic_that_does_not_fit_ends_the_response);
    tcase_add_test(tc, a_response_is_limited_by_count);
    tcase_add_test(tc, acknowledged_messages_count_against_no_limit_of_the_response);
    tcase_add_loop_test(tc, a_message_is_invisible_for_its_time_also_under_the_next_leader, 0, 2);
    tcase_add_test(tc, a_follower_starts_the_invisible_time_when_it_applies_the_pop);
    tcase_add_loop_test(tc, a_pop_waits_as_long_as_it_may, 0, 2);
    tcase_add_test(tc, a_pop_that_cannot_be_held_is_told_so);
    tcase_add_test(tc, each_client_is_woken_only_by_its_own_lite_topics);
    tcase_add_loop_test(tc, a_waiting_pop_is_woken_by_a_reset, 0, 2);
    tcase_add_test(tc, two_pops_do_not_propose_the_same_lite_topic);
    tcase_add_loop_test(tc, a_waiting_pop_takes_nothing_without_its_client_its_leader_or_its_right, 0,
                        EVENTS);
    tcase_add_loop_test(tc, a_pop_or_ack_whose_entry_is_lost_starts_over, 0, 2);
    tcase_add_loop_test(tc, a_message_that_cannot_be_read_is_reported, 0, COUNT(read_errors));
    tcase_add_test(tc, a_user_that_is_deleted_during_the_read_gets_no_message);
    tcase_add_test(tc, a_pop_may_set_its_own_number_of_attempts);
    tcase_add_loop_test(tc, a_suspended_message_does_not_join_the_retry_of_an_earlier_one, 0, 2);
    tcase_add_test(tc, a_renewal_holds_back_no_message_that_has_attempts_left);
    tcase_add_test(tc, a_last_attempt_takes_no_other_lite_topic_along);
    tcase_add_test(tc, a_last_attempt_that_is_put_back_wakes_the_next_pop);
    tcase_add_test(tc, a_dead_letter_names_its_origin_and_its_attempts);
    tcase_add_loop_test(tc, a_dead_letter_that_cannot_be_read_stays_unless_it_was_deleted, 0, 2);
    tcase_add_test(tc, a_repetition_has_at_most_32_messages_and_no_new_ones);
    tcase_add_test(tc, a_repetition_of_two_responses_is_cut_at_32_messages);
    tcase_add_loop_test(tc, only_a_lost_response_is_repeated, 0, REPEATERS);
    tcase_add_test(tc, bad_handles_and_times_are_refused);
    tcase_add_test(tc, the_back_off_grows_with_the_attempts);
    return run_suite(suite);
}
