/* Java's push consumer gets more than the 32 messages that it asks for only if its settings allow that. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

/* Returns what a consumer tells that has changed one setting. With a null `value`, it does not tell that one. */
static const char *settings_with(const char *name, const char *value)
{
    static const char *const defaults[][2] = {{"pullInterval", "0"},
                                              {"consumeMessageBatchMaxSize", "1"},
                                              {"pullThresholdForQueue", "1000"},
                                              {"pullThresholdForTopic", "-1"},
                                              {"pullThresholdSizeForQueue", "100"},
                                              {"pullThresholdSizeForTopic", "-1"},
                                              {"consumeConcurrentlyMaxSpan", "2000"}};
    static char all[512];
    int len = snprintf(all, sizeof all, "unitMode:\"false\"");
    for (size_t i = 0; i < COUNT(defaults); i++) {
        const char *told = strcmp(defaults[i][0], name) == 0 ? value : defaults[i][1];
        if (told)
            len += snprintf(all + len, sizeof all - (size_t)len, ",%s:\"%s\"", defaults[i][0], told);
    }
    return all;
}

#define DEFAULTS    settings_with("", NULL)
#define FROM(where) ",consumeFromWhere:\"CONSUME_FROM_" where "\""

static void begin(void)
{
    begin_clocked();
    connections[1].awaited_code = GET_CONSUMER_RUNNING_INFO;
    heartbeat("c", "g", PUSHES FROM("LAST_OFFSET"), "T", "*");
    store_messages("T", 0, 300, "");
}

static int64_t count_pulled(int flags, const char *asked)
{
    succeeds(pull_with(0, flags, "maxMsgNums", asked, NULL));
    return rig_number(ASKED, "nextBeginOffset");
}

static void tell(const char *settings)
{
    struct remoting_cmd response = {.opaque = decoded(connections[1].last)->opaque,
                                    .body = str_of(formatted("{properties:{%s}}", settings))};
    pushes_on_response(rig.m.pushes, &(struct request){.cmd = &response, .handle.id = 1});
}

static const struct {
    const char *name, *value;
    int64_t count;
} rows[] = {{"", NULL, 256},
            {"pullInterval", NULL, 32},
            {"pullInterval", "1", 32},
            {"consumeMessageBatchMaxSize", "2", 32},
            {"pullThresholdForQueue", "999", 32},
            {"pullThresholdForQueue", "1001", 256},
            {"pullThresholdForTopic", "5000", 32},
            {"pullThresholdSizeForQueue", "99", 32},
            {"pullThresholdSizeForQueue", "101", 256},
            {"pullThresholdSizeForTopic", "500", 32},
            {"consumeConcurrentlyMaxSpan", "1999", 32},
            {"consumeConcurrentlyMaxSpan", "2001", 256}};

START_TEST(the_settings_decide_and_are_asked_for_once)
{
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
    tell(settings_with(rows[_i].name, rows[_i].value));
    ck_assert_int_eq(count_pulled(WAITS, "32"), rows[_i].count);
    ck_assert_int_eq(count_pulled(WAITS | COMMITS, "32"), rows[_i].count);
    ck_assert_uint_eq(connections[1].received, 1);
}
END_TEST

START_TEST(other_pulls_and_the_brokers_limits_stay_as_they_are)
{
    count_pulled(WAITS, "32");
    tell(DEFAULTS);
    ck_assert_int_eq(count_pulled(WAITS, "31"), 31);
    ck_assert_int_eq(count_pulled(WAITS, "33"), 33);
    ck_assert_int_eq(count_pulled(WAITS | OWN_FILTER, "32"), 32);
    ck_assert_int_eq(count_pulled(WAITS | OWN_FILTER | LITE_PULL, "32"), 32);
    rig.settings.pull_count_max = 100;
    ck_assert_int_eq(count_pulled(WAITS, "32"), 100);
    rig.settings.pull_bytes_max = 5000;
    ck_assert_int_lt(count_pulled(WAITS, "32"), 100);
    ck_assert_uint_le(rig_answer(ASKED)->body.len, 5000);
    rig.settings.pull_bytes_max = 1 << 20;
    rig.language = LANG_GO;
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
}
END_TEST

START_TEST(large_pulls_end_when_the_consumer_changes_its_settings_or_is_silent)
{
    count_pulled(WAITS, "32");
    tell(DEFAULTS);
    skip_ms(1000);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 256);
    ck_assert_uint_eq(connections[1].received, 2);
    if (_i == 0)
        tell(settings_with("pullInterval", "500"));
    else
        pass_ms(SUBSCRIPTION_QUERY_TIMEOUT_MS + 1);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
}
END_TEST

START_TEST(a_consumer_that_has_paused_for_two_seconds_gets_no_large_pull)
{
    count_pulled(WAITS, "32");
    tell(DEFAULTS);
    skip_ms(2000);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
    tell(DEFAULTS);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 256);
}
END_TEST

START_TEST(a_consumer_that_paces_itself_is_asked_rarely)
{
    count_pulled(WAITS, "32");
    tell(settings_with("pullInterval", "500"));
    skip_ms(9000);
    count_pulled(WAITS, "32");
    ck_assert_uint_eq(connections[1].received, 1);
    skip_ms(1000);
    count_pulled(WAITS, "32");
    ck_assert_uint_eq(connections[1].received, 2);
}
END_TEST

/* Returns how often the consumer has been asked, after one more pull. */
static uint32_t questions_after_pull(void)
{
    count_pulled(WAITS, "32");
    return connections[1].received;
}

START_TEST(a_consumer_is_not_asked_soon_after_a_pull_without_an_offset)
{
    succeeds(pull_with(0, WAITS, "maxMsgNums", "32", "commitOffset", "-1", NULL));
    skip_ms(19000);
    ck_assert_uint_eq(questions_after_pull(), 0);
    skip_ms(1000);
    ck_assert_uint_eq(questions_after_pull(), 1);
}
END_TEST

START_TEST(a_group_that_chooses_its_start_is_asked_once_each_queue_has_an_offset)
{
    heartbeat("c", "g", _i == 0 ? PUSHES FROM("FIRST_OFFSET") : PUSHES FROM("TIMESTAMP"), "T", "*");
    for (uint32_t id = 0; id < topic_named("T")->read_queues; id++) {
        ck_assert_uint_eq(questions_after_pull(), 0);
        succeeds(call(UPDATE_CONSUMER_OFFSET, QUEUE, "queueId", text(id), "commitOffset", "0"));
        skip_ms(100);
    }
    ck_assert_uint_eq(questions_after_pull(), 1);
}
END_TEST

START_TEST(a_broadcasting_consumer_needs_no_stored_offset)
{
    heartbeat("c", "g", BROADCASTS FROM("FIRST_OFFSET"), "T", "*");
    ck_assert_uint_eq(questions_after_pull(), 1);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pull/large");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_loop_test(tc, the_settings_decide_and_are_asked_for_once, 0, COUNT(rows));
    tcase_add_test(tc, other_pulls_and_the_brokers_limits_stay_as_they_are);
    tcase_add_loop_test(tc, large_pulls_end_when_the_consumer_changes_its_settings_or_is_silent, 0, 2);
    tcase_add_test(tc, a_consumer_that_has_paused_for_two_seconds_gets_no_large_pull);
    tcase_add_test(tc, a_consumer_that_paces_itself_is_asked_rarely);
    tcase_add_test(tc, a_consumer_is_not_asked_soon_after_a_pull_without_an_offset);
    tcase_add_loop_test(tc, a_group_that_chooses_its_start_is_asked_once_each_queue_has_an_offset, 0, 2);
    tcase_add_test(tc, a_broadcasting_consumer_needs_no_stored_offset);
    return run_suite(suite);
}
