/* What the leader proposes to keep verdicts true: a group's start, its filters, and the removal of old records. */
#define RIG_MODULES                                                                                     \
    MODULE_disposition_sweeper, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers, \
        MODULE_second
#include "broker/messaging/groups/filter_recorder.h"
#include "broker/state/readers/filter_history.h"
#include "broker/state/tables/dispositions.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

static void begin(void)
{
    begin_clocked();
    store_messages("T", 0, 10, "");
}

static const struct disposition *first_range(const char *group)
{
    return state_disposition_from(rig.f.state,
                                  &(struct disposition_queue){str_of(group), topic_named("T"), 0}, 0);
}

static void read_with(const char *tags)
{
    struct filter *filter = filter_of_tags(str_of(tags));
    filter_recorder_note(&rig.f, STR("g"), STR("T"), filter, str_of(tags));
    filter_free(filter);
    rig_settle();
}

static struct filter_history *history(void)
{
    return state_filter_history(rig.f.state, STR("g"), topic_named("T"));
}

static bool is_in_use(const char *expression)
{
    return filter_history_find(history(), false, str_of(expression))->until == FILTER_IN_USE;
}

START_TEST(a_start_is_known_only_for_a_consumer_that_shares_the_offsets)
{
    heartbeat("c", "g", PUSHES, "T", "*");
    commit("g", "T", 0, 4);
    commit("stranger", "T", 0, 4);
    ck_assert(first_range("g")->kind == DISPOSITION_BEFORE_START && first_range("g")->end == 4);
    ck_assert_int_eq(first_range("stranger")->kind, DISPOSITION_FIRST_COMMIT);
}
END_TEST

/* Unlike a consumer, RocketMQ's tool names no broker. */
START_TEST(a_commit_of_rocketmqs_tool_is_no_consumption)
{
    commit("g", "T", 0, 0);
    succeeds(call(UPDATE_CONSUMER_OFFSET, "consumerGroup", "g", "topic", "T", "queueId", "0", "commitOffset",
                  "2", "bname", "broker-a"));
    commit("g", "T", 0, 6);
    commit_one_way(8);
    const struct disposition *range = first_range("g");
    ck_assert(range && range->kind == DISPOSITION_UNKNOWN && range->first == 2 && range->end == 6);
}
END_TEST

START_TEST(a_record_goes_with_its_messages)
{
    commit("g", "T", 0, 4);
    skip_ms(2 * SECOND_MS);
    rig_settle();
    ck_assert(first_range("g"));
    trim_log();
    skip_ms(2 * SECOND_MS);
    rig_settle();
    ck_assert(!first_range("g"));
}
END_TEST

/* The next leader may still have the messages. */
START_TEST(a_record_outlives_segments_that_only_this_leader_has_lost)
{
    commit("g", "T", 0, 4);
    create_topic("Filler", 1, "");
    rig_store_body("Filler", 0, clock_wall_ms(), str_of(filler(70000)));
    state_trim(rig.f.state, state_needed_from(rig.f.state));
    skip_ms(2 * SECOND_MS);
    rig_settle();
    ck_assert(first_range("g"));
}
END_TEST

START_TEST(the_record_of_the_last_expired_letter_stays)
{
    create_topic("%DLQ%g", 1, "");
    store_messages("%DLQ%g", 0, 2, "");
    const struct disposition_queue q = {STR("g"), topic_named("%DLQ%g"), 0};
    dispositions_record(rig.f.state, &q, 0, 1, DISPOSITION_RESENT);
    dispositions_record(rig.f.state, &q, 1, 2, DISPOSITION_DISCARDED);
    trim_log();
    skip_ms(2 * SECOND_MS);
    rig_settle();
    ck_assert(!state_disposition(rig.f.state, &q, 0) && state_disposition(rig.f.state, &q, 1));
}
END_TEST

START_TEST(a_filter_is_recorded_once_and_ends_when_only_others_come)
{
    read_with("*");
    ck_assert(!history());
    read_with("a");
    dl_index_t applied = state_applied(rig.f.state);
    read_with("a");
    ck_assert(is_in_use("a") && state_applied(rig.f.state) == applied);
    read_with("*");
    skip_ms(FILTER_UNUSED_MS - 1);
    read_with("*");
    ck_assert(is_in_use("a") && is_in_use(""));
    skip_ms(1);
    read_with("*");
    ck_assert(!is_in_use("a") && is_in_use(""));
    read_with("a");
    ck_assert(is_in_use("a"));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("upkeep of verdicts");
    TCase *tc = add_case(suite, "upkeep", begin, end_clocked);
    tcase_add_test(tc, a_start_is_known_only_for_a_consumer_that_shares_the_offsets);
    tcase_add_test(tc, a_commit_of_rocketmqs_tool_is_no_consumption);
    tcase_add_test(tc, a_record_goes_with_its_messages);
    tcase_add_test(tc, a_record_outlives_segments_that_only_this_leader_has_lost);
    tcase_add_test(tc, the_record_of_the_last_expired_letter_stays);
    tcase_add_test(tc, a_filter_is_recorded_once_and_ends_when_only_others_come);
    return run_suite(suite);
}
