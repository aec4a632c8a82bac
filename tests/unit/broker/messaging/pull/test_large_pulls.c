/* Java's push consumer gets more than the 32 messages that it asks for only if its settings allow that. */
#define RIG_MODULES \
    MODULE_send_handlers, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/pipeline/clients/push.h"
#include "broker/pipeline/clients/subscription_query.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define SETTINGS(interval, batch, of_queue, of_topic)                   \
    "pullInterval:\"" interval "\",consumeMessageBatchMaxSize:\"" batch \
    "\",pullThresholdForQueue:\"" of_queue "\",pullThresholdForTopic:\"" of_topic "\""
#define DEFAULTS SETTINGS("0", "1", "1000", "-1")

static void begin(void)
{
    begin_clocked();
    connections[1].awaited_code = GET_CONSUMER_RUNNING_INFO;
    heartbeat("c", "g", PUSHES, "T", "*");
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
    const char *settings;
    int64_t count;
} rows[] = {{DEFAULTS, 256},
            {SETTINGS("0", "1", "1001", "-1"), 256},
            {SETTINGS("1", "1", "1000", "-1"), 32},
            {SETTINGS("0", "2", "1000", "-1"), 32},
            {SETTINGS("0", "1", "999", "-1"), 32},
            {SETTINGS("0", "1", "1000", "5000"), 32},
            {"", 32}};

START_TEST(the_settings_decide_and_are_asked_for_once)
{
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
    tell(rows[_i].settings);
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
    skip_ms(SUBSCRIPTION_QUERY_VALID_MS / 2);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 256);
    ck_assert_uint_eq(connections[1].received, 2);
    if (_i == 0)
        tell(SETTINGS("500", "1", "1000", "-1"));
    else
        pass_ms(SUBSCRIPTION_QUERY_TIMEOUT_MS + 1);
    ck_assert_int_eq(count_pulled(WAITS, "32"), 32);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pull/large");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_loop_test(tc, the_settings_decide_and_are_asked_for_once, 0, COUNT(rows));
    tcase_add_test(tc, other_pulls_and_the_brokers_limits_stay_as_they_are);
    tcase_add_loop_test(tc, large_pulls_end_when_the_consumer_changes_its_settings_or_is_silent, 0, 2);
    return run_suite(suite);
}
