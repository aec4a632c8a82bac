/* What operators learn about lite topics: the bodies of RocketMQ's admin requests, and each group's lag. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/messaging/lite/lag.h"
#include "tests/unit/broker/messaging/lite/lite_requests.h"

/* The clocked rig begins at 1800000000000 ms, so these are the store times of messages sent one second apart. */
#define T0 "1800000000000"
#define T1 "1800000001000"
#define T2 "1800000002000"
#define T3 "1800000003000"

#define expect_body(code, json)                     \
    do {                                            \
        succeeds(code);                             \
        expect_json(rig_answer(ASKED)->body, json); \
    } while (0)

static uint32_t occurrences(const char *word)
{
    struct str body = rig_answer(ASKED)->body;
    uint32_t count = 0;
    for (const char *at = body.p; (at = memmem(at, (size_t)(body.p + body.len - at), word, strlen(word)));
         at++)
        count++;
    return count;
}

static void send_each_second(const char *names)
{
    for (uint32_t i = 0; names[i]; i++) {
        send_lite((char[]){names[i], '\0'}, i);
        skip_ms(SECOND_MS);
    }
}

/* The parent U has the lite topic "a" with one message, and the group u. */
static void add_other_parent(void)
{
    create_topic("U", 1, "+message.type=LITE,+lite.topic.expiration=60");
    configure_group("u", "attributes:{\"+lite.bind.topic\":\"U\"}");
    succeeds(call(SEND_MESSAGE, SEND_FIELDS("U", "0", PROP_LITE_TOPIC "\1a\2")));
}

START_TEST(the_broker_lists_its_parents_and_their_groups)
{
    add_other_parent();
    bind_group("h", "");
    configure_group("unbound", "consumeEnable:true");
    fill("a", 2);
    fill("b", 1);
    subscribe("g", "c", "a");
    subscribe("g", "c", "x");
    subscribe("g", "c", "y");
    subscribe("g", "c", "z");
    commit("h", "%LMQ%$T$a", 0, 1);
    pops("0 1", NULL);
    expect_body(call(GET_BROKER_LITE_INFO, NULL),
                "{'storeType':'default','maxLmqNum':4000000,'currentLmqNum':3,'liteSubscriptionCount':4,"
                "'orderInfoCount':1,'cqTableSize':3,'offsetTableSize':2,'eventMapSize':0,"
                "'topicMeta':{'T':-1,'U':60},'groupMeta':{'T':['g','h'],'U':['u']}}");
    expect_body(call(GET_PARENT_TOPIC_INFO, "topic", "T"),
                "{'topic':'T','ttl':-1,'groups':['g','h'],'lmqNum':3,'liteTopicCount':2}");
}
END_TEST

START_TEST(large_tables_are_surveyed_to_their_end)
{
    for (uint32_t i = 0; i < 130; i++) {
        bind_group(formatted("many%u", i), "");
        create_topic(formatted("Plain%u", i), 1, "");
    }
    store_many(PROP_LITE_TOPIC, "t", 3000, 3000, clock_wall_ms());
    succeeds(call(GET_BROKER_LITE_INFO, NULL));
    ck_assert(occurrences("many") == 130 && occurrences("\"T\":") == 2);
    succeeds(call(GET_PARENT_TOPIC_INFO, "topic", "T"));
    ck_assert(occurrences("many") == 130 && occurrences("\"liteTopicCount\":3000}") == 1);
    static const struct {
        const char *top;
        uint32_t listed;
    } rows[] = {{"0", 20}, {"1", 1}, {"100", 100}, {"101", 100}};
    for (int i = 0; i < COUNT(rows); i++) {
        succeeds(call(GET_LITE_GROUP_INFO, "group", "g", "topK", rows[i].top));
        ck_assert(occurrences("\"lagCount\"") == 2 * rows[i].listed && occurrences("Count\":3000,") == 1);
    }
}
END_TEST

START_TEST(a_lite_topic_has_bounds_and_subscribers)
{
    send_each_second("aa");
    subscribe("g", "c", "a");
    expect_body(call(GET_LITE_TOPIC_INFO, "parentTopic", "T", "liteTopic", "a"),
                "{'parentTopic':'T','liteTopic':'a','shardingToBroker':true,'topicOffset':{'minOffset':0,"
                "'maxOffset':2,'lastUpdateTimestamp':" T1 "},'subscriber':[{'clientId':'c','group':'g'}]}");
    expect_body(call(GET_LITE_TOPIC_INFO, "parentTopic", "T", "liteTopic", "none"),
                "{'parentTopic':'T','liteTopic':'none','shardingToBroker':true,'topicOffset':{'minOffset':0,"
                "'maxOffset':0,'lastUpdateTimestamp':0},'subscriber':[]}");
}
END_TEST

#define client_info(...) call(GET_LITE_CLIENT_INFO, "parentTopic", "T", "group", "g", "clientId", __VA_ARGS__)

START_TEST(a_client_has_subscriptions_and_a_last_access)
{
    subscribe("g", "c", "a");
    subscribe("g", "c", "b");
    skip_ms(SECOND_MS);
    pops("", NULL);
    skip_ms(SECOND_MS);
    expect_body(client_info("c", "maxCount", "1"),
                "{'parentTopic':'T','group':'g','clientId':'c','lastAccessTime':" T1
                ",'liteTopicCount':2,'liteTopicSet':['b']}");
    expect_body(client_info("nobody"),
                "{'parentTopic':'T','group':'g','clientId':'nobody','lastAccessTime':-1,"
                "'liteTopicCount':0,'liteTopicSet':[]}");
    lead_again();
    expect_body(client_info("c"), "{'parentTopic':'T','group':'g','clientId':'c','lastAccessTime':" T2
                                  ",'liteTopicCount':2,'liteTopicSet':['b','a']}");
}
END_TEST

#define LAG(name, count, ms) \
    "{'liteTopic':'" name "','lagCount':" #count ",'earliestUnconsumedTimestamp':" ms "}"

START_TEST(a_groups_lite_topics_are_ranked_by_lag_and_by_age)
{
    expect_body(call(GET_LITE_GROUP_INFO, "group", "g"),
                "{'group':'g','parentTopic':'T','totalLagCount':0,'earliestUnconsumedTimestamp':-1,"
                "'lagCountTopK':[],'lagTimestampTopK':[]}");
    add_other_parent();
    send_each_second("edcbaaaabbc");
    commit("g", "%LMQ%$T$e", 0, 1);
    expect_body(
        call(GET_LITE_GROUP_INFO, "group", "g", "topK", "3"),
        "{'group':'g','parentTopic':'T','totalLagCount':10,'earliestUnconsumedTimestamp':" T1
        ",'lagCountTopK':[" LAG("a", 4, "1800000004000") "," LAG("b", 3, T3) "," LAG(
            "c", 2, T2) "],"
                        "'lagTimestampTopK':[" LAG("d", 1, T1) "," LAG("c", 2, T2) "," LAG("b", 3, T3) "]}");
}
END_TEST

START_TEST(the_lag_on_one_lite_topic_leaves_out_what_is_acknowledged)
{
    send_each_second("aaa");
    subscribe("g", "c", "a");
    uint64_t pop_ms = pops("0 1 2", NULL);
    static const struct {
        uint64_t acked;
        int lag, offset;
        const char *oldest, *last;
    } steps[] = {{1, 2, 0, T0, "0"}, {0, 1, 2, T2, T1}, {2, 0, 3, "-1", T2}};
    for (int i = 0; i < COUNT(steps); i++) {
        succeeds(ack(steps[i].acked, pop_ms, NULL));
        expect_body(call(GET_LITE_GROUP_INFO, "group", "g", "liteTopic", "a"),
                    formatted("{'group':'g','parentTopic':'T','liteTopic':'a','totalLagCount':%d,"
                              "'earliestUnconsumedTimestamp':%s,'liteTopicOffsetWrapper':{'brokerOffset':3,"
                              "'consumerOffset':%d,'lastTimestamp':%s}}",
                              steps[i].lag, steps[i].oldest, steps[i].offset, steps[i].last));
    }
}
END_TEST

START_TEST(questions_about_the_wrong_names_are_refused)
{
    create_topic("Plain", 1, "");
    configure_group("unbound", "consumeEnable:true");
    configure_group("misbound", "attributes:{\"+lite.bind.topic\":\"Plain\"}");
    refused(call(GET_PARENT_TOPIC_INFO, "topic", "Missing"), "does not exist");
    refused(call(GET_LITE_TOPIC_INFO, "parentTopic", "Plain", "liteTopic", "a"), "not LITE");
    refused(call(GET_LITE_TOPIC_INFO, "parentTopic", "T", "liteTopic", "a b"), "1 to 64 characters");
    refused(client_info(""), "clientId");
    refused(client_info("c", "group", "missing"), "group missing does not exist");
    refused(client_info("c", "parentTopic", "Missing"), "topic Missing does not exist");
    ck_assert_int_eq(call(GET_LITE_GROUP_INFO, "group", "missing"), RC_SUBSCRIPTION_GROUP_NOT_EXIST);
    refused(call(GET_LITE_GROUP_INFO, "group", "misbound"), "not LITE");
    refused(call(TRIGGER_LITE_DISPATCH, "group", "unbound"), "has no lite.bind.topic");
    succeeds(call(TRIGGER_LITE_DISPATCH, "group", "g"));
    require_users();
    succeeds(call(GET_LITE_GROUP_INFO, "group", "g"));
}
END_TEST

/* ---- the lag that is counted in the background ---- */

static void count_lag(void)
{
    pass_ms(1200);
}

static const struct lite_lag *find_lag(const char *topic, const char *group)
{
    const struct lite_lag *lag = lite_lag_after(rig.m.lite, 0, "");
    while (lag && (lag->topic_uid != topic_named(topic)->uid || strcmp(lag->group, group) != 0))
        lag = lite_lag_after(rig.m.lite, lag->topic_uid, lag->group);
    return lag;
}

static struct place place_of(const char *group)
{
    const struct lite_lag *lag = find_lag("T", group);
    ck_assert_ptr_nonnull(lag);
    return lag->place;
}

START_TEST(a_group_lags_on_the_lite_topics_that_it_reads)
{
    static const struct {
        const char *group;
        uint64_t lag;
    } expected[] = {{"all", 7}, {"committer", 3}, {"former", 2}, {"g", 3}, {"idle", 0}, {"last", 7}};
    for (int i = 0; i < COUNT(expected); i++)
        bind_group(expected[i].group, expected[i].lag == 7 ? WILDCARD : "");
    add_other_parent();
    configure_group("u", "attributes:{\"+lite.sub.wildcard\":\"true\"}");
    configure_group("a", "attributes:{\"+lite.bind.topic\":\"U\"}");
    configure_group("orphan", "attributes:{\"+lite.bind.topic\":\"Missing\"}");
    fill("a", 1);
    fill("b", 2);
    fill("c", 4);
    send_number(0, 0, PROP_DISPATCH "\1%LMQ%plain\2");
    subscribe("committer", "c", "c");
    commit("committer", "%LMQ%$T$c", 0, 1);
    commit("unbound", "%LMQ%$T$c", 0, 1);
    subscribe("former", "c", "b");
    subscribe("g", "c", "a");
    subscribe("g", "c", "b");
    subscribe("g", "d", "b");
    subscribe("g", "c", "empty");
    succeeds(control("COMPLETE_REMOVE", "group:\"former\""));
    for (int round = 0; round < 2; round++) {
        count_lag();
        const struct lite_lag *lag = lite_lag_after(rig.m.lite, 0, "");
        for (int i = 0; i < COUNT(expected);
             i++, lag = lite_lag_after(rig.m.lite, lag->topic_uid, lag->group)) {
            ck_assert_str_eq(lag->group, expected[i].group);
            ck_assert_msg(lag->place.end == expected[i].lag, "%s: %d", lag->group, (int)lag->place.end);
        }
        ck_assert(lag == find_lag("U", "a") && lag->place.end == 0);
        lag = find_lag("U", "u");
        ck_assert_uint_eq(lag->place.end, 1);
        ck_assert_ptr_null(lite_lag_after(rig.m.lite, lag->topic_uid, lag->group));
    }
}
END_TEST

START_TEST(many_lite_topics_are_each_counted_once)
{
    bind_group("g", WILDCARD);
    store_many(PROP_LITE_TOPIC, "t", 3000, 1500, clock_wall_ms());
    for (int round = 0; round < 2; round++) {
        pass_ms(2500);
        ck_assert_uint_eq(place_of("g").end, 3000);
    }
}
END_TEST

START_TEST(leased_messages_are_in_flight_and_not_ready)
{
    uint64_t first_ms = clock_wall_ms();
    send_each_second("aabc");
    bind_group("g", WILDCARD);
    succeeds(control("COMPLETE_ADD", "liteTopicSet:[]"));
    commit("g", "%LMQ%$T$b", 0, 1);
    commit("g", "%LMQ%$T$c", 0, 1);
    uint64_t pop_ms = pops("0 1", NULL);
    nack(0, pop_ms);
    nack(1, pop_ms);
    count_lag();
    ck_assert(place_of("g").in_flight == 0 && place_of("g").retried == 0);
    ck_assert_uint_eq(find_lag("T", "g")->ready_ms, first_ms);
    pops("0", "maxMsgNum", "1");
    commit("g", "%LMQ%$T$b", 0, 0);
    commit("g", "%LMQ%$T$c", 0, 0);
    count_lag();
    struct place p = place_of("g");
    ck_assert(p.end == 4 && p.retried == 1 && p.max_attempt == 2 && p.oldest_ms == first_ms);
    ck_assert_uint_eq(find_lag("T", "g")->ready_ms, first_ms + 2 * SECOND_MS);
}
END_TEST

START_TEST(a_group_stands_still_while_it_is_online_and_takes_nothing)
{
    fill("a", 3);
    subscribe("g", "c", "a");
    count_lag();
    uint64_t still_ms = place_of("g").still_ms;
    ck_assert(still_ms > 0 && still_ms <= clock_wall_ms() && place_of("g").pulled_ms == 0);
    pass_ms(3 * SECOND_MS);
    ck_assert_uint_eq(place_of("g").still_ms, still_ms);
    uint64_t moved_ms = clock_wall_ms();
    commit("g", "%LMQ%$T$a", 0, 1);
    uint64_t change = flows_next_change(rig.m.flows);
    pass_ms(4 * SECOND_MS);
    struct place p = place_of("g");
    ck_assert(p.pulled_ms > moved_ms && p.pulled_ms <= moved_ms + 1200 && p.still_ms == p.pulled_ms);
    ck_assert(flows_changed(rig.m.flows, topic_named("T")->uid, change));
    change = flows_next_change(rig.m.flows);
    count_lag();
    ck_assert(!flows_changed(rig.m.flows, topic_named("T")->uid, change));
    uint64_t popped_ms = clock_wall_ms();
    pops("1 2", NULL); /* From then on it stands still at the message that it does not finish. */
    pass_ms(4 * SECOND_MS);
    ck_assert(place_of("g").unfinished && place_of("g").still_ms == popped_ms);
}
END_TEST

enum presence { HAS_HEARTBEAT, IS_OFFLINE, IS_DISABLED, HAS_FINISHED, PRESENCES };

START_TEST(only_an_online_group_with_a_lag_can_stand_still)
{
    fill("a", 2);
    commit("g", "%LMQ%$T$a", 0, _i == HAS_FINISHED ? 2 : 1);
    pass_ms(3 * SECOND_MS);
    uint64_t online_ms = clock_wall_ms();
    if (_i != IS_OFFLINE)
        heartbeat("c", "g", POPS, "Other", "*");
    if (_i == IS_DISABLED)
        configure_group("g", "consumeEnable:false");
    count_lag();
    uint64_t still_ms = place_of("g").still_ms;
    ck_assert(_i == HAS_HEARTBEAT ? still_ms >= online_ms : still_ms == 0);
}
END_TEST

enum ending { STEPS_DOWN, GROUP_IS_DELETED, READS_THE_PARENT, PARENT_IS_DELETED, ENDINGS };

START_TEST(a_lag_is_reported_no_longer_than_it_applies)
{
    fill("a", 1);
    count_lag();
    ck_assert_ptr_nonnull(lite_lag_after(rig.m.lite, 0, ""));
    uint32_t uid = topic_named("T")->uid;
    if (_i == STEPS_DOWN)
        rig_role(false, OTHER);
    if (_i == GROUP_IS_DELETED)
        succeeds(call(DELETE_SUBSCRIPTIONGROUP, "groupName", "g"));
    if (_i == READS_THE_PARENT)
        commit("g", "T", 0, 0);
    if (_i == PARENT_IS_DELETED)
        succeeds(call(DELETE_TOPIC_IN_BROKER, "topic", "T"));
    if (_i < READS_THE_PARENT) {
        uint64_t change = flows_next_change(rig.m.flows);
        count_lag();
        ck_assert(flows_changed(rig.m.flows, uid, change));
    }
    ck_assert_ptr_null(lite_lag_after(rig.m.lite, 0, ""));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lite/operators");
    TCase *tc = clocked_case(suite, begin_lite);
    tcase_add_test(tc, the_broker_lists_its_parents_and_their_groups);
    tcase_add_test(tc, large_tables_are_surveyed_to_their_end);
    tcase_add_test(tc, a_lite_topic_has_bounds_and_subscribers);
    tcase_add_test(tc, a_client_has_subscriptions_and_a_last_access);
    tcase_add_test(tc, a_groups_lite_topics_are_ranked_by_lag_and_by_age);
    tcase_add_test(tc, the_lag_on_one_lite_topic_leaves_out_what_is_acknowledged);
    tcase_add_test(tc, questions_about_the_wrong_names_are_refused);
    tcase_add_test(tc, a_group_lags_on_the_lite_topics_that_it_reads);
    tcase_add_test(tc, many_lite_topics_are_each_counted_once);
    tcase_add_test(tc, leased_messages_are_in_flight_and_not_ready);
    tcase_add_test(tc, a_group_stands_still_while_it_is_online_and_takes_nothing);
    tcase_add_loop_test(tc, only_an_online_group_with_a_lag_can_stand_still, 0, PRESENCES);
    tcase_add_loop_test(tc, a_lag_is_reported_no_longer_than_it_applies, 0, ENDINGS);
    return run_suite(suite);
}
