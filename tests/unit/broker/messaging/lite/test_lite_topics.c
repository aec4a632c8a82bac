/* Lite topics: subscriptions, pops in order, acknowledgements, dead letters and resets. */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_admin_handlers
#include "broker/messaging/lite/lag.h"
#include "broker/pipeline/context/counters.h"
#include "common/protocol/grpc_fields.h"
#include "common/protocol/pop.h"
#include "tests/unit/broker/messaging/lite/lite_rig.h"

#define LONG_MS "600000"
#define POP_FIELDS(group, client, count, invisible_ms, poll_ms)                                    \
    "consumerGroup", group, "topic", "T", "clientId", client, "maxMsgNum", count, "invisibleTime", \
        invisible_ms, "pollTime", poll_ms, FIELD_ONE_PER_KEY, "false"
#define pop(client, count) call(POP_LITE_MESSAGE, POP_FIELDS("g", client, count, LONG_MS, "0"))
#define nothing(code)      ck_assert_int_eq(code, RC_POLLING_TIMEOUT)
#define pop_time()         ((uint64_t)rig_number(ASKED, "popTime"))

/* `names` is the inside of a JSON array; `more` has further members, each after a comma. */
static int32_t control(const char *action, const char *client, const char *names, const char *more)
{
    char body[512];
    snprintf(
        body, sizeof body,
        "{subscriptionSet:[{action:\"%s\",clientId:\"%s\",group:\"g\",topic:\"T\",liteTopicSet:[%s]%s}]}",
        action, client, names, more);
    return call_with_body(LITE_SUBSCRIPTION_CTL, body);
}
#define subscribe(client, name) succeeds(control("PARTIAL_ADD", client, "\"" name "\"", ""))

/* An ack or a change on lite topic "a". The field `flag` is set to true. */
static void ask_about(int32_t opaque, int32_t code, uint64_t offset, uint64_t pop_ms,
                      const char *invisible_ms, const char *flag)
{
    char handle[POP_HANDLE_MAX];
    pop_handle_format(&(struct pop_handle){.broker = STR("broker-a"),
                                           .offset = offset,
                                           .pop_time_ms = pop_ms,
                                           .invisible_ms = 1,
                                           .fifo = true},
                      handle);
    rig_again(opaque);
    rig_ask(opaque, code, "consumerGroup", "g", "topic", "T", "liteTopic", "a", "queueId", "0", "offset",
            text(offset), "extraInfo", handle, "invisibleTime", invisible_ms, flag, "true");
}
#define ack_with(offset, pop_ms, flag) \
    (ask_about(ASKED, ACK_MESSAGE, offset, pop_ms, "0", flag), await_answer())
#define ack(offset, pop_ms) ack_with(offset, pop_ms, "none")
#define change(offset, pop_ms, invisible_ms, flag) \
    (ask_about(ASKED, CHANGE_MESSAGE_INVISIBLETIME, offset, pop_ms, invisible_ms, flag), await_answer())

static void fill(const char *name, uint32_t count)
{
    for (uint32_t n = 0; n < count; n++)
        send_lite(name, n);
}

static int64_t lag(void)
{
    struct json_doc *doc;
    succeeds(call(GET_LITE_GROUP_INFO, "group", "g"));
    ck_assert_int_eq(json_parse(rig_answer(ASKED)->body, 1000, &doc, NULL), 0);
    int64_t total = json_get_i64(json_root(doc), "totalLagCount", -1);
    json_free(doc);
    return total;
}

START_TEST(a_lite_topic_is_blocked_until_its_batch_is_acknowledged)
{
    fill("a", 3);
    send_lite("b", 7);
    nothing(pop("c1", "2"));
    subscribe("c1", "a");
    subscribe("c2", "a");
    succeeds(pop("c1", "2"));
    expect_numbers("0 1");
    uint64_t pop_ms = pop_time();
    succeeds(ack(1, pop_ms));
    nothing(pop("c2", "2"));
    ck_assert_int_eq(lag(), 3);
    expect_durable();
    ck_assert_int_eq(ack(0, pop_ms + 1), RC_NO_MESSAGE);
    ck_assert_int_eq(ack(2, pop_ms), RC_NO_MESSAGE);
    succeeds(ack(0, pop_ms));
    succeeds(ack(0, pop_ms));
    ck_assert_uint_eq(counts().leases, 0);
    succeeds(pop("c2", "32"));
    expect_numbers("2");
    ck_assert(str_is(message_property(first_message().properties, PROP_DISPATCH), "%LMQ%$T$a"));
}
END_TEST

START_TEST(only_unacknowledged_messages_come_again_and_not_early)
{
    fill("a", 4);
    subscribe("c", "a");
    uint64_t began_ms = clock_mono_ms();
    succeeds(call(POP_LITE_MESSAGE, POP_FIELDS("g", "c", "3", "50", "0")));
    uint64_t first_ms = pop_time();
    succeeds(ack(1, first_ms));
    succeeds(call(POP_LITE_MESSAGE, POP_FIELDS("g", "c", "32", LONG_MS, "30000")));
    ck_assert_uint_ge(clock_mono_ms(), began_ms + 50);
    expect_numbers("0 2");
    ck_assert(str_is(remoting_str(rig_answer(ASKED), "orderCountInfo"), "1;1"));
    ck_assert_int_eq(ack(0, first_ms), RC_NO_MESSAGE);
}
END_TEST

START_TEST(a_change_replaces_the_handle_and_a_renewal_keeps_it)
{
    fill("a", 1);
    subscribe("c", "a");
    succeeds(pop("c", "1"));
    uint64_t pop_ms = pop_time();
    succeeds(change(0, pop_ms, LONG_MS, FIELD_KEEP_HANDLE));
    ck_assert_uint_eq(pop_time(), pop_ms);
    succeeds(change(0, pop_ms, "0", FIELD_SUSPEND));
    ck_assert_int_eq(change(0, pop_ms, LONG_MS, FIELD_KEEP_HANDLE), RC_NO_MESSAGE);
    succeeds(pop("c", "1"));
    ck_assert_int_eq(first_message().reconsume_times, 0);
    succeeds(change(0, pop_time(), "0", FIELD_BACK_OFF));
    ck_assert_int_eq(rig_number(ASKED, "invisibleTime"), 10000);
    nothing(pop("c", "1"));
}
END_TEST

START_TEST(a_renewal_that_is_applied_first_voids_a_pop)
{
    fill("a", 1);
    subscribe("c", "a");
    succeeds(pop("c", "1"));
    succeeds(change(0, pop_time(), "0", "none"));
    ask_about(2, CHANGE_MESSAGE_INVISIBLETIME, 0, pop_time(), LONG_MS, FIELD_KEEP_HANDLE);
    nothing(pop("c", "1"));
    rig_expect(2, RC_SUCCESS);
}
END_TEST

/* Otherwise two consumers would hold the lite topic. The pop's entry is applied first, or is still on its way. */
START_TEST(the_rest_of_a_batch_cannot_be_extended_once_its_head_is_taken_again)
{
    fill("a", 2);
    subscribe("c", "a");
    succeeds(call(POP_LITE_MESSAGE, POP_FIELDS("g", "c", "2", "1", "0")));
    uint64_t first_ms = pop_time();
    rig_again(2);
    rig_ask(2, POP_LITE_MESSAGE, POP_FIELDS("g", "c", "1", LONG_MS, "30000"));
    rig_until(rig.pending_count > 0);
    if (_i % 2 == 0)
        rig_settle_until(rig_answered(2));
    ck_assert_int_eq(change(1, first_ms, LONG_MS, _i < 2 ? FIELD_KEEP_HANDLE : "none"), RC_NO_MESSAGE);
    rig_settle_until(rig_answered(2));
    succeeds(ack(0, (uint64_t)rig_number(2, "popTime")));
    succeeds(pop("c", "1"));
    expect_numbers("1");
    succeeds(change(1, pop_time(), LONG_MS, FIELD_KEEP_HANDLE));
}
END_TEST

START_TEST(a_last_attempt_whose_renewal_is_on_its_way_does_not_become_a_dead_letter)
{
    fill("a", 2);
    subscribe("c", "a");
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "%DLQ%g"));
    for (int32_t attempt = 0; attempt < 3; attempt++) {
        succeeds(pop("c", "1"));
        succeeds(change(0, pop_time(), "0", "none"));
    }
    uint64_t pop_ms = pop_time();
    ask_about(2, CHANGE_MESSAGE_INVISIBLETIME, 0, pop_ms, _i ? "0" : LONG_MS, FIELD_KEEP_HANDLE);
    nothing(pop("c", "1"));
    rig_expect(2, RC_SUCCESS);
    ck_assert_uint_eq(rig_end_of("%DLQ%g", 0), 0);
    if (_i == 0)
        succeeds(change(0, pop_ms, "0", "none"));
    succeeds(pop("c", "1"));
    expect_numbers("1");
    ck_assert_uint_eq(rig_end_of("%DLQ%g", 0), 1);
}
END_TEST

START_TEST(exhausted_and_forwarded_messages_become_dead_letters)
{
    fill("a", 2);
    subscribe("c", "a");
    for (int32_t attempt = 0; attempt < 3; attempt++) {
        succeeds(pop("c", "1"));
        expect_numbers("0");
        ck_assert_int_eq(first_message().reconsume_times, attempt);
        succeeds(change(0, pop_time(), "0", "none"));
    }
    succeeds(pop("c", "1"));
    expect_numbers("1");
    uint64_t pop_ms = pop_time();
    ck_assert_int_eq(ack_with(1, pop_ms + 1, FIELD_DEAD_LETTER), RC_NO_MESSAGE);
    succeeds(ack_with(1, pop_ms, FIELD_DEAD_LETTER));
    succeeds(ack_with(1, pop_ms, FIELD_DEAD_LETTER));
    succeeds(pull("g", "%DLQ%g", 0, 0));
    expect_numbers("0 1");
    ck_assert(str_is(message_property(first_message().properties, PROP_RETRY_TOPIC), "T"));
    ck_assert_int_eq(lag(), 0);
}
END_TEST

START_TEST(a_failing_message_does_not_use_up_its_followers)
{
    fill("a", 2);
    subscribe("c", "a");
    for (int attempt = 0; attempt < 3; attempt++) {
        succeeds(pop("c", "2"));
        expect_numbers(attempt < 2 ? "0 1" : "0");
        uint64_t pop_ms = pop_time();
        succeeds(change(0, pop_ms, "0", "none"));
        if (attempt < 2)
            succeeds(change(1, pop_ms, "0", "none"));
    }
    succeeds(pop("c", "2"));
    expect_numbers("1");
}
END_TEST

#define pop_attempt(id) call(POP_LITE_MESSAGE, POP_FIELDS("g", "c", "32", LONG_MS, "0"), "attemptId", id)

START_TEST(a_lost_response_is_repeated_also_by_the_next_leader)
{
    fill("a", 2);
    send_lite("b", 7);
    subscribe("c", "a");
    subscribe("c", "b");
    succeeds(pop_attempt("x"));
    uint64_t lost_ms = pop_time();
    send_lite("a", 2);
    expect_durable();
    rig_role(false, OTHER);
    rig_role(true, SELF);
    rig_settle();
    nothing(pop_attempt("y"));
    succeeds(pop_attempt("x"));
    uint32_t numbers[32];
    ck_assert_uint_eq(pulled(numbers), 3);
    ck_assert_uint_eq(numbers[0] + numbers[1] + numbers[2], 0 + 1 + 7);
    ck_assert_int_eq(first_message().reconsume_times, 0);
    ck_assert_int_eq(change(0, lost_ms, LONG_MS, FIELD_KEEP_HANDLE), RC_NO_MESSAGE);
}
END_TEST

START_TEST(a_response_that_is_always_lost_ends_as_dead_letters)
{
    fill("a", 2);
    subscribe("c", "a");
    for (int32_t pops = 0; pops < 3 * 4; pops++) {
        succeeds(pop_attempt("x"));
        expect_numbers(pops < 2 * 4 ? "0 1" : "0");
        ck_assert_int_eq(first_message().reconsume_times, pops / 4);
    }
    succeeds(pop_attempt("x"));
    expect_numbers("1");
    ck_assert_uint_eq(rig_end_of("%DLQ%g", 0), 1);
}
END_TEST

START_TEST(a_last_attempt_is_not_shared_with_other_lite_topics)
{
    fill("a", 1);
    subscribe("c", "a");
    subscribe("c", "b");
    for (int attempt = 0; attempt < 2; attempt++) {
        succeeds(pop("c", "32"));
        uint64_t pop_ms = pop_time();
        if (attempt == 1)
            send_lite("b", 7);
        succeeds(change(0, pop_ms, "0", "none"));
    }
    succeeds(pop("c", "32"));
    expect_numbers("7");
    succeeds(pop("c", "32"));
    expect_numbers("0");
}
END_TEST

/* The group subscribes, has subscribed and begun to read, or consumes all lite topics. */
START_TEST(a_lite_topic_expires_only_when_no_group_awaits_it)
{
    const uint64_t old_ms = clock_wall_ms() - 61 * UINT64_C(60000);
    store_many(PROP_LITE_TOPIC, "a", 2, 1, old_ms);
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "U", "attributes", "+message.type=LITE"));
    if (_i == 2)
        bind_group("g", ",\"+lite.sub.wildcard\":\"true\"");
    else
        subscribe("c", "a0");
    if (_i > 0)
        succeeds(pop("c", "1"));
    if (_i == 1)
        succeeds(control("PARTIAL_REMOVE", "c", "\"a0\"", ""));
    store_many(PROP_LITE_TOPIC, "other", 1, 1, old_ms);
    store_many(PROP_DISPATCH, "%LMQ%plain", 1, 1, old_ms);
    age_by_minutes(120);
    succeeds(call(SEND_MESSAGE, SEND_FIELDS("U", "0", PROP_LITE_TOPIC "\1orphan\2")));
    put_parent("+lite.topic.expiration=60");
    succeeds(call(DELETE_TOPIC_IN_BROKER, "topic", "U"));
    rig_settle_until(counts().queues < 4); /* One entry sweeps them all. */
    ck_assert_uint_eq(counts().queues, _i == 2 ? 3 : 2);
    ck_assert_uint_eq(metric_get(&rig.f.counters->lite_topics_expired_unread), _i == 2 ? 0 : 1);
    ck_assert_ptr_nonnull(
        light_find(rig.f.state, (struct light_name){state_topic(rig.f.state, STR("T"))->uid, STR("a0")}));
}
END_TEST

START_TEST(a_held_pop_is_woken_by_a_message_or_a_subscription)
{
    subscribe("c", "a");
    rig_ask(2, POP_LITE_MESSAGE, POP_FIELDS("g", "c", "1", LONG_MS, "30000"));
    rig_ask(3, POP_LITE_MESSAGE, POP_FIELDS("g", "c", "1", LONG_MS, "30000"));
    send_lite("b", 1);
    ck_assert(!rig_answered(2) && !rig_answered(3));
    send_lite("a", 2);
    ck_assert(rig_answered(2) != rig_answered(3));
    subscribe("c", "b");
    rig_expect(2, RC_SUCCESS);
    rig_expect(3, RC_SUCCESS);
}
END_TEST

/* Each pop comes back behind the other one. The looks at the read lease count how often they are tried. */
START_TEST(pops_do_not_spin_during_a_leadership_transfer)
{
    enum { LOOKS = 1000000 };
    fill("a", 1);
    subscribe("c", "a");
    rig.transferring = true;
    for (int32_t opaque = 2; opaque <= 3; opaque++) {
        rig_again(opaque);
        rig_ask(opaque, POP_LITE_MESSAGE, POP_FIELDS("g", "c", "1", LONG_MS, "0"));
    }
    rig.lease_looks = LOOKS;
    rig_until(rig.lease_looks <= LOOKS - 4);
    ck_assert_int_gt(rig.lease_looks, LOOKS - 100);
    rig.transferring = false;
    rig_settle_until(rig_answered(2) && rig_answered(3));
    rig_expect(2, RC_SUCCESS);
    rig_expect(3, RC_POLLING_TIMEOUT);
}
END_TEST

START_TEST(hints_are_made_anew_in_a_new_term)
{
    subscribe("c", "a");
    nothing(pop("c", "1"));
    rig_role(false, OTHER);
    rig_role(true, SELF);
    send_lite("a", 5);
    succeeds(pop("c", "1"));
    expect_numbers("5");
}
END_TEST

START_TEST(the_newest_subscriber_of_an_exclusive_group_wins)
{
    bind_group("g", ",\"+lite.sub.model\":\"Exclusive\",\"+lite.sub.reset.offset.exclusive\":\"true\"");
    fill("a", 2);
    subscribe("old", "a");
    succeeds(pop("old", "1"));
    succeeds(ack(0, pop_time()));
    subscribe("new", "a");
    succeeds(control("COMPLETE_ADD", "old", "\"a\"", ""));
    nothing(pop("old", "32"));
    succeeds(pop("new", "32"));
    expect_numbers("0 1");
    ck_assert_uint_eq(counts().subscriptions, 1);
}
END_TEST

START_TEST(an_exclusive_group_leaves_other_groups_alone)
{
    bind_group("g", ",\"+lite.sub.model\":\"Exclusive\"");
    bind_group("other", "");
    fill("a", 2);
    succeeds(call_with_body(LITE_SUBSCRIPTION_CTL,
                            "{subscriptionSet:[{action:\"PARTIAL_ADD\",clientId:\"c\",group:\"other\","
                            "topic:\"T\",liteTopicSet:[\"a\"]}]}"));
    succeeds(control(_i ? "COMPLETE_ADD" : "PARTIAL_ADD", "c", "\"a\"", ""));
    ck_assert_uint_eq(counts().subscriptions, 2);
    succeeds(pop("c", "1"));
    succeeds(ack(0, pop_time()));
    succeeds(pop("c", "1"));
    succeeds(call(POP_LITE_MESSAGE, POP_FIELDS("other", "c", "32", LONG_MS, "0")));
    expect_numbers("0 1");
}
END_TEST

START_TEST(a_group_reads_only_the_parent_that_it_is_bound_to)
{
    succeeds(call(UPDATE_AND_CREATE_TOPIC, "topic", "U", "attributes", "+message.type=LITE"));
    refused(call(POP_LITE_MESSAGE, POP_FIELDS("g", "c", "1", LONG_MS, "0"), "topic", "U"), "not bound");
    refused(call_with_body(LITE_SUBSCRIPTION_CTL,
                           "{subscriptionSet:[{action:\"PARTIAL_ADD\",clientId:\"c\",group:\"g\","
                           "topic:\"U\",liteTopicSet:[\"a\"]}]}"),
            "not bound");
    ck_assert_uint_eq(counts().subscriptions, 0);
}
END_TEST

/* It would get every lite topic of the parent, out of order and once more. A remoting client may pop the parent. */
START_TEST(a_grpc_listener_that_does_not_know_a_lite_group_cannot_pop_its_parent)
{
    fill("a", 1);
    const char *group = _i == 1 ? "ordinary" : "g";
    ck_assert_int_eq(call(POP_MESSAGE, "consumerGroup", group, "topic", "T", "queueId", "-1", "maxMsgNums",
                          "1", "invisibleTime", LONG_MS, _i < 2 ? FIELD_GRPC : "none", "true"),
                     _i == 0 ? RC_ILLEGAL_OPERATION : RC_SUCCESS);
}
END_TEST

START_TEST(subscriptions_follow_the_actions_and_the_quota)
{
    bind_group("g", ",\"+lite.sub.client.quota\":\"2\"");
    succeeds(call_with_body(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP, "{groupName:\"g\"}")); /* Attributes stay. */
    succeeds(control("COMPLETE_ADD", "c", "\"a\",\"b\"", ""));
    uint64_t applied = state_applied(rig.f.state);
    succeeds(control("COMPLETE_ADD", "c", "\"b\",\"a\"", ""));
    ck_assert_uint_eq(state_applied(rig.f.state), applied);
    ck_assert_int_eq(control("PARTIAL_ADD", "c", "\"x\"", ""), RC_LITE_SUBSCRIPTION_QUOTA_EXCEEDED);
    succeeds(control("COMPLETE_ADD", "c", "\"b\",\"x\"", ""));
    expect_durable();
    send_lite("a", 1);
    send_lite("b", 2);
    send_lite("x", 3);
    succeeds(control("PARTIAL_REMOVE", "c", "\"b\"", ""));
    succeeds(pop("c", "32"));
    expect_numbers("3");
    succeeds(control("COMPLETE_REMOVE", "c", "", ""));
    ck_assert_uint_eq(counts().subscriptions, 0);
}
END_TEST

static const struct {
    const char *option, *numbers;
} options[] = {
    {"{type:\"POLICY\",value:0}", "2 3 9"},
    {"{type:\"POLICY\",value:1}", "0 1 2 3 9"},
    {"{type:\"POLICY\",value:2}", "9"},
    {"{type:\"OFFSET\",value:3}", "3 9"},
    {"{type:\"OFFSET\",value:99}", "9"},
    {"{type:\"TAIL_N\",value:1}", "1 2 3 9"},
    {"{type:\"TIMESTAMP\",value:1}", "0 1 2 3 9"},
};

START_TEST(an_offset_option_says_where_to_begin)
{
    char more[128];
    snprintf(more, sizeof more, ",offsetOption:%s", options[_i].option);
    fill("a", 4);
    commit("g", "%LMQ%$T$a", 0, 2);
    succeeds(control("PARTIAL_ADD", "c", "\"a\"", more));
    send_lite("a", 9);
    succeeds(pop("c", "32"));
    expect_numbers(options[_i].numbers);
}
END_TEST

START_TEST(a_wildcard_group_gets_more_lite_topics_than_it_has_hints)
{
    enum { TOPICS = 9000 };
    static bool seen[TOPICS];
    bind_group("all", ",\"+lite.sub.wildcard\":\"true\"");
    nothing(call(POP_LITE_MESSAGE, POP_FIELDS("all", "c", "32", LONG_MS, "0")));
    store_many(PROP_LITE_TOPIC, "t", TOPICS, TOPICS, clock_wall_ms());
    for (uint32_t total = 0; total < TOPICS;) {
        succeeds(call(POP_LITE_MESSAGE, POP_FIELDS("all", "c", "32", LONG_MS, "30000")));
        uint32_t numbers[32], count = pulled(numbers);
        for (uint32_t i = 0; i < count; i++, total++) {
            if (seen[numbers[i]])
                ck_abort_msg("%u came twice", numbers[i]);
            seen[numbers[i]] = true;
        }
    }
    ck_assert_int_eq(lag(), TOPICS); /* Group g has consumed nothing. */
}
END_TEST

START_TEST(a_reset_of_the_parent_moves_all_lite_topics)
{
    fill("a", 2);
    send_lite("b", 7);
    subscribe("c", "a");
    succeeds(pop("c", "1"));
    uint64_t pop_ms = pop_time();
    succeeds(call(INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "timestamp", "-1"));
    send_lite("b", 8);
    ck_assert_int_eq(lag(), 1);
    expect_durable();
    succeeds(call(INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "timestamp", "0"));
    ck_assert_int_eq(ack(0, pop_ms), RC_NO_MESSAGE);
    succeeds(pop("c", "32"));
    expect_numbers("0 1");
    refused(call(MOVE_OFFSETS, "group", "g", "topic", "T", "timestamp", "0"), "resetLiteOffset");
    rig_ask_body(2, MOVE_OFFSETS, STR(""), "group", "g", "topic", "T", "timestamp", "0", "dryRun", "true",
                 NULL);
    rig_settle_until(rig_answered(2));
    rig_expect(2, RC_SUCCESS);
}
END_TEST

START_TEST(deleting_the_parent_or_the_group_forgets_them)
{
    fill("a", 1);
    subscribe("c", "a");
    succeeds(pop("c", "1"));
    succeeds(ack(0, pop_time()));
    succeeds(call(_i ? DELETE_TOPIC_IN_BROKER : DELETE_SUBSCRIPTIONGROUP, "topic", "T", "groupName", "g",
                  "cleanOffset", "true"));
    ck_assert_uint_eq(counts().subscriptions, 0);
    expect_durable();
    put_parent("+message.type=LITE");
    bind_group("g", "");
    send_lite("a", 5);
    subscribe("c", "a");
    succeeds(pop("c", "32"));
    expect_numbers(_i ? "5" : "0 5");
}
END_TEST

START_TEST(bad_requests_are_refused_with_their_cause)
{
    refused(pop("c", "33"), "maxMsgNum");
    refused(pop("", "1"), "clientId");
    refused(control("ADD", "c", "", ""), "action");
    refused(control("PARTIAL_ADD", "c", "\"a b\"", ""), "1 to 64 characters");
    refused(control("PARTIAL_ADD", "c", "\"a\"", ",offsetOption:{type:\"OFFSET\",value:-1}"), "offsetOption");
    refused(call_with_body(LITE_SUBSCRIPTION_CTL, "{"), "body");
    refused(call(ACK_MESSAGE, "consumerGroup", "g", "topic", "T", "liteTopic", "a", "extraInfo", "x"),
            "handle");
    succeeds(call(UPDATE_AND_GET_GROUP_FORBIDDEN, "group", "g", "topic", "T", "readable", "false"));
    refused(pop("c", "1"), "forbidden");
    succeeds(call_with_body(UPDATE_AND_CREATE_SUBSCRIPTIONGROUP,
                            "{groupName:\"g\",attributes:{\"-lite.bind.topic\":\"\"}}"));
    refused(pop("c", "1"), "lite.bind.topic");
    refused(call(INVOKE_BROKER_TO_RESET_OFFSET, "group", "g", "topic", "T", "timestamp", "0", FIELD_ONLY_LITE,
                 "true"),
            "lite.bind.topic");
}
END_TEST

/* The group has an offset and two subscribers on the lite topic, or with _i = 1 an offset and a wildcard. */
START_TEST(the_lag_counts_each_unacknowledged_message_once)
{
    fill("a", 5);
    if (_i == 0) {
        subscribe("c1", "a");
        subscribe("c2", "a");
    } else {
        bind_group("g", ",\"+lite.sub.wildcard\":\"true\"");
    }
    succeeds(pop("c1", "3"));
    succeeds(ack(1, pop_time()));
    bind_group("later", ""); /* A round that lists this group has seen the ack. */
    uint32_t uid = state_topic(rig.f.state, STR("T"))->uid;
    rig_settle_until(lite_lag_after(rig.m.lite, uid, "g"));
    struct place place = lite_lag_after(rig.m.lite, uid, "")->place;
    ck_assert_uint_eq(place.end, 4);
    ck_assert_uint_eq(place.in_flight, 2);
    ck_assert(place.retried == 0 && place.max_attempt == 1);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("lite topics");
    TCase *t = add_case(s, "lite topics", lite_begin, lite_end);
    tcase_add_test(t, a_lite_topic_is_blocked_until_its_batch_is_acknowledged);
    tcase_add_test(t, only_unacknowledged_messages_come_again_and_not_early);
    tcase_add_test(t, a_change_replaces_the_handle_and_a_renewal_keeps_it);
    tcase_add_test(t, a_renewal_that_is_applied_first_voids_a_pop);
    tcase_add_loop_test(t, the_rest_of_a_batch_cannot_be_extended_once_its_head_is_taken_again, 0, 4);
    tcase_add_loop_test(t, a_last_attempt_whose_renewal_is_on_its_way_does_not_become_a_dead_letter, 0, 2);
    tcase_add_test(t, exhausted_and_forwarded_messages_become_dead_letters);
    tcase_add_test(t, a_failing_message_does_not_use_up_its_followers);
    tcase_add_test(t, a_lost_response_is_repeated_also_by_the_next_leader);
    tcase_add_test(t, a_response_that_is_always_lost_ends_as_dead_letters);
    tcase_add_test(t, a_last_attempt_is_not_shared_with_other_lite_topics);
    tcase_add_loop_test(t, a_lite_topic_expires_only_when_no_group_awaits_it, 0, 3);
    tcase_add_test(t, a_held_pop_is_woken_by_a_message_or_a_subscription);
    tcase_add_test(t, pops_do_not_spin_during_a_leadership_transfer);
    tcase_add_test(t, hints_are_made_anew_in_a_new_term);
    tcase_add_test(t, the_newest_subscriber_of_an_exclusive_group_wins);
    tcase_add_loop_test(t, an_exclusive_group_leaves_other_groups_alone, 0, 2);
    tcase_add_test(t, a_group_reads_only_the_parent_that_it_is_bound_to);
    tcase_add_loop_test(t, a_grpc_listener_that_does_not_know_a_lite_group_cannot_pop_its_parent, 0, 3);
    tcase_add_test(t, subscriptions_follow_the_actions_and_the_quota);
    tcase_add_loop_test(t, an_offset_option_says_where_to_begin, 0, sizeof options / sizeof options[0]);
    tcase_add_test(t, a_wildcard_group_gets_more_lite_topics_than_it_has_hints);
    tcase_add_test(t, a_reset_of_the_parent_moves_all_lite_topics);
    tcase_add_loop_test(t, deleting_the_parent_or_the_group_forgets_them, 0, 2);
    tcase_add_test(t, bad_requests_are_refused_with_their_cause);
    tcase_add_loop_test(t, the_lag_counts_each_unacknowledged_message_once, 0, 2);
    return run_suite(s);
}
