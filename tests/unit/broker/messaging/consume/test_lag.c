/* What operators are told about a group on a queue: its lag, its times, its failures, and whether it is stuck. */
#define RIG_MODULES \
    MODULE_stuck, MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers, MODULE_second
#include "broker/messaging/consume/failures.h"
#include "broker/messaging/consume/group_progress.h"
#include "broker/messaging/consume/lag.h"
#include "broker/messaging/consume/retired.h"
#include "broker/messaging/consume/stuck.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

static uint64_t began_ms;

/* Message n of queue 0 is stored at began_ms + n seconds, for n from 0 to 9. */
static void begin(void)
{
    begin_clocked();
    began_ms = clock_wall_ms();
    for (int i = 0; i < 10; i++) {
        store_messages("T", 0, 1, "");
        skip_ms(SECOND_MS);
    }
}

static struct lag lag(void)
{
    return lag_of(rig.m.group_progress, STR("g"), topic_named("T"), 0);
}

static struct place place(void)
{
    return lag().place;
}

START_TEST(the_times_are_those_of_the_messages_around_the_offset)
{
    ck_assert(!place().known && place().end == 10 && place().oldest_ms == 0 && place().pulled_ms == 0);
    for (uint64_t offset = 0; offset <= 10; offset++) {
        commit("g", "T", 0, offset);
        struct lag got = lag();
        ck_assert(got.place.known && got.place.offset == offset && !got.cold && !got.place.pop);
        ck_assert_uint_eq(got.place.consumed_ms, offset > 0 ? began_ms + (offset - 1) * SECOND_MS : 0);
        ck_assert_uint_eq(got.place.oldest_ms, offset < 10 ? began_ms + offset * SECOND_MS : 0);
        ck_assert_int_eq(got.position > 0, offset < 10);
    }
}
END_TEST

START_TEST(deleted_messages_have_no_times)
{
    heartbeat("c", "g", PUSHES, "T", "*");
    commit("g", "T", 0, 4);
    trim_log();
    ck_assert(place().begin == 10 && place().offset == 4 && place().oldest_ms == 0 && place().still_ms == 0);
    store_messages("T", 0, 1, "");
    ck_assert(place().consumed_ms == 0 && place().oldest_ms == clock_wall_ms());
}
END_TEST

START_TEST(a_row_on_disk_is_named_and_its_time_estimated)
{
    store_messages("T", 0, 2 * ROWS_PER_BLOCK, "");
    commit("g", "T", 0, 4);
    evict_index();
    struct lag got = lag();
    ck_assert(got.cold && got.cold_offset == 4 && got.position == 0);
    ck_assert_uint_eq(got.place.oldest_ms, clock_wall_ms());
}
END_TEST

START_TEST(what_was_pulled_and_not_committed_is_in_flight)
{
    heartbeat("c", "g", PUSHES, "T", "*");
    finds(pull_at(2, 0), 7);
    uint64_t pulled_ms = clock_wall_ms();
    skip_ms(300);
    ck_assert(place().in_flight == 5 && place().pulled_ms == pulled_ms);
    ck_assert_str_eq(lag().client, "c");
    finds(pull_at(7, 0), 10);
    ck_assert_uint_eq(place().in_flight, 8);
    moves_to(pull_at(11, 0), 2);
    ck_assert_uint_eq(place().in_flight, 0);
    finds(pull_at(0, 0), 5);
    commit("g", "T", 0, 6);
    ck_assert_uint_eq(place().in_flight, 0);
}
END_TEST

START_TEST(a_queue_stands_still_since_its_last_event)
{
    commit("g", "T", 0, 1);
    skip_ms(SECOND_MS);
    ck_assert_uint_eq(place().still_ms, 0);
    for (int event = 0; event < 3; event++) {
        if (event == 0) {
            heartbeat("c", "g", PUSHES, "T", "*");
        } else if (event == 1) {
            commit("g", "T", 0, 2);
        } else {
            commit("g", "T", 0, 10);
            skip_ms(SECOND_MS);
            store_messages("T", 0, 1, "");
        }
        uint64_t event_ms = clock_wall_ms();
        skip_ms(SECOND_MS);
        commit("g", "T", 0, place().offset); /* The same offset again is no progress. */
        ck_assert_uint_eq(place().still_ms, event_ms);
    }
}
END_TEST

START_TEST(nobody_expects_some_offsets_to_move)
{
    commit("g", "T", 0, 1);
    heartbeat("c", "g", _i == 0 ? BROADCASTS : PUSHES, _i == 1 ? "Other" : "T", "*");
    if (_i == 2)
        configure_group("g", "consumeEnable:false");
    if (_i == 3)
        start_relay("true");
    ck_assert_uint_eq(place().still_ms, 0);
}
END_TEST

START_TEST(after_a_reset_only_a_pull_from_the_new_offset_counts)
{
    heartbeat("c", "g", PULLS, "T", "*");
    commit("g", "T", 0, 4);
    finds(pull_at(4, 0), 9);
    reset_queue(0, 1);
    ck_assert_uint_eq(place().in_flight, 0);
    skip_ms(5 * SECOND_MS);
    finds(pull_at(1, 0), 6);
    skip_ms(100);
    uint64_t begun_ms = clock_wall_ms();
    skip_ms(SECOND_MS);
    ck_assert(place().in_flight == 5 && place().still_ms == begun_ms);
}
END_TEST

START_TEST(a_relay_reads_for_the_group)
{
    commit("g", "T", 0, 4);
    start_relay("true");
    commit("g", "T", 0, 5);
    ck_assert(place().relayed && place().offset == 5);
    struct place other = lag_of(rig.m.group_progress, STR("g"), topic_named("T"), 3).place;
    ck_assert(other.relayed && other.known && other.offset == 0);
    succeeds(call(DRAIN_CHANGE, "action", "resume", "target", "W"));
    rig_settle_until(rig.read_done);
    rig_read_done(0);
    rig_settle();
    ck_assert_uint_eq(place().offset, 10);
    struct place committed = lag_as_committed(rig.m.group_progress, STR("g"), topic_named("T"), 0).place;
    ck_assert(!committed.relayed && committed.offset == 5);
}
END_TEST

/* Each second two messages come, and one is consumed: by a commit, or with _i = 1 by POP. */
START_TEST(a_growing_lag_has_a_beginning_and_a_pace)
{
    rig.settings.slow_after_ms = 10 * SECOND_MS;
    rig.settings.stuck_after_ms = 6 * SECOND_MS;
    heartbeat("c", "g", _i ? POPS : PUSHES, "T", "*");
    uint64_t first_ms = clock_wall_ms();
    for (uint64_t offset = 0; offset < 8; offset++) {
        store_messages("T", 0, 2, "");
        if (_i)
            ack_message(0, offset, pop_messages(0, 1));
        else
            commit("g", "T", 0, offset + 1);
        skip_ms(SECOND_MS);
    }
    ck_assert_uint_eq(place().pace, 1000); /* in thousandths of a message per second */
    ck_assert(place().growing_ms >= first_ms && place().growing_ms <= first_ms + 3 * SECOND_MS);
}
END_TEST

START_TEST(a_pop_group_is_counted_by_its_leases)
{
    heartbeat("c", "g", POPS, "T", "*");
    ack_message(0, 1, pop_messages(0, 4));
    struct place p = place();
    ck_assert(p.pop && p.offset == 0 && p.settled == 1 && p.in_flight == 3 && !p.leases_full);
    ck_assert(p.retried == 0 && p.max_attempt == 1);
    skip_ms(61 * SECOND_MS);
    ck_assert_uint_eq(place().in_flight, 0);
    pop_messages(0, 2);
    ck_assert(place().in_flight == 2 && place().retried == 2 && place().max_attempt == 2);
}
END_TEST

START_TEST(a_pop_group_without_leases_stands_still_while_it_could_take_a_message)
{
    heartbeat("c", "g", POPS, "T", "*");
    uint64_t pop_ms = pop_messages(0, 10);
    for (uint64_t offset = 0; offset < 10; offset++)
        ack_message(0, offset, pop_ms);
    skip_ms(20 * SECOND_MS);
    store_messages("T", 0, 1, "");
    uint64_t stored_ms = clock_wall_ms();
    pass_ms(21 * SECOND_MS);
    ck_assert(place().still_ms == stored_ms && !place().unfinished);
}
END_TEST

/* Offset 1 is delivered again and again, while the group acknowledges the other messages. */
START_TEST(an_unfinished_message_keeps_the_date_of_its_first_delivery)
{
    heartbeat("c", "g", POPS, "T", "*");
    uint64_t first_ms = clock_wall_ms();
    ack_message(0, 0, pop_messages(0, 2));
    for (uint64_t offset = 2; offset < 5; offset++) {
        skip_ms(61 * SECOND_MS);
        heartbeat("c", "g", POPS, "T", "*");
        ack_message(0, offset, pop_messages(0, 2));
        struct lag got = lag();
        ck_assert(got.place.unfinished && got.place.unfinished_offset == 1 &&
                  lag_is_stuck(rig.m.group_progress->f, &got));
        ck_assert_uint_le(got.place.still_ms - first_ms, 10);
        ck_assert_str_eq(got.client, "c");
    }
}
END_TEST

/* The pop comes through a second connection of "spare", which has had no heartbeat. */
START_TEST(a_stuck_message_names_the_client_of_its_pop)
{
    succeeds(call(POP_MESSAGE, QUEUE, "queueId", "0", "maxMsgNums", "1", "invisibleTime", "600000",
                  "clientId", "spare"));
    heartbeat("other", "g", POPS, "T", "*");
    for (int minute = 0; minute < 2; minute++) {
        skip_ms(61 * SECOND_MS);
        heartbeat("other", "g", POPS, "T", "*");
    }
    struct lag got = lag();
    ck_assert(lag_is_stuck(rig.m.group_progress->f, &got));
    ck_assert_pstr_eq(got.client, "spare");
}
END_TEST

START_TEST(a_message_that_waits_behind_earlier_ones_of_its_consumer_is_not_stuck)
{
    heartbeat("c", "g", POPS, "T", "*");
    uint64_t pop_ms = pop_messages(0, 10);
    skip_ms(50 * SECOND_MS);
    ack_message(0, 0, pop_ms);
    uint64_t moved_ms = clock_wall_ms();
    skip_ms(5 * SECOND_MS);
    ack_message(0, 2, pop_ms);
    ck_assert(place().unfinished_offset == 1 && place().still_ms - moved_ms <= 10);
}
END_TEST

START_TEST(a_consumer_that_always_starts_again_at_one_message_is_stuck)
{
    commit("g", "T", 0, 1);
    uint64_t moved_ms = clock_wall_ms();
    for (int start = 0; start < 3; start++) {
        skip_ms(SECOND_MS);
        heartbeat("c", "g", PUSHES, "T", "*");
        finds(pull_at(1, 0), 6);
        ck_assert_uint_eq(place().still_ms, start < 2 ? clock_wall_ms() : moved_ms);
        succeeds(call(UNREGISTER_CLIENT, "clientID", "c", "consumerGroup", "g"));
    }
}
END_TEST

START_TEST(the_request_mode_makes_a_pop_group_before_its_first_pop)
{
    heartbeat("c", "g", PUSHES, "T", "*");
    commit("g", "T", 0, 10);
    succeeds(ask_with_body(SET_MESSAGE_REQUEST_MODE,
                           formatted("{topic:\"T\",consumerGroup:\"g\",mode:\"%s\"}", _i ? "POP" : "PULL"),
                           NULL));
    skip_ms(SECOND_MS);
    store_messages("T", 0, 1, "");
    ck_assert(place().pop == (uint64_t)_i && !place().leases_full && place().still_ms == clock_wall_ms());
}
END_TEST

/* ---- failures ---- */

static void fail_at(uint64_t offset, int times)
{
    for (int i = 0; i < times; i++)
        failures_note(rig.m.group_progress, queue_of_t(0), offset, "a test");
}

START_TEST(three_failures_make_a_series_that_ten_quiet_minutes_end)
{
    commit("g", "T", 0, 2);
    uint64_t first_ms = clock_wall_ms(), change = flows_next_change(rig.m.flows);
    fail_at(2, 2);
    ck_assert(place().failures == 0 && flows_changed(rig.m.flows, topic_named("T")->uid, change));
    skip_ms(10 * MINUTE_MS - 1);
    fail_at(2, 1);
    skip_ms(10 * MINUTE_MS - 1);
    ck_assert(place().failures == 3 && place().failing_ms == first_ms);
    skip_ms(1);
    ck_assert_uint_eq(place().failures, 0);
    fail_at(2, 3);
    ck_assert(place().failures == 3 && place().failing_ms == clock_wall_ms());
    ck_assert_uint_eq(counted(delivery_failures), 6);
}
END_TEST

START_TEST(a_series_ends_with_its_message)
{
    fail_at(2, 3);
    uint64_t pop_ms = pop_messages(0, 4);
    ack_message(0, 1, pop_ms);
    ck_assert_uint_eq(place().failures, 3);
    ack_message(0, 2, pop_ms);
    ck_assert_uint_eq(place().failures, 0);
}
END_TEST

START_TEST(a_failure_outside_the_queues_is_only_counted)
{
    failures_note(rig.m.group_progress, queue_of_t(4), 0, "a test");
    failures_note(rig.m.group_progress, (struct group_queue){STR("g"), 9999, 0}, 0, "a test");
    ck_assert_ptr_null(pulls_failures(rig.m.pulls, queue_of_t(4)));
    ck_assert_uint_eq(counted(delivery_failures), 1);
}
END_TEST

/* ---- stuck queues ---- */

START_TEST(stuck_queues_of_all_groups_and_topics_are_counted)
{
    static const uint32_t queues[] = {0, LAG_QUEUES_AT_ONCE - 1, LAG_QUEUES_AT_ONCE, 2 * LAG_QUEUES_AT_ONCE};
    rig.settings.stuck_after_ms = 6 * SECOND_MS;
    create_topic("Wide", 2 * LAG_QUEUES_AT_ONCE + 1, "");
    succeeds(ask_with_body(HEART_BEAT,
                           "{clientID:\"c\",consumerDataSet:[{groupName:\"g\",subscriptionDataSet:"
                           "[{topic:\"Wide\"},{topic:\"Missing\"},{topic:\"T\"}]},"
                           "{groupName:\"h\",subscriptionDataSet:[{topic:\"T\"}]}]}",
                           NULL));
    for (int i = 0; i < COUNT(queues); i++) {
        store_messages("Wide", queues[i], 1, "");
        commit("g", "Wide", queues[i], 0);
    }
    commit("g", "T", 0, 0);
    commit("h", "T", 0, 0);
    commit("offline", "T", 0, 0);
    pass_ms(5 * SECOND_MS);
    ck_assert_uint_eq(stuck_count(rig.m.stuck), 0);
    pass_ms(SECOND_MS);
    ck_assert_uint_eq(stuck_count(rig.m.stuck), 6);
    commit("h", "T", 0, 1);
    pass_ms(SECOND_MS);
    ck_assert_uint_eq(stuck_count(rig.m.stuck), 5);
    rig_role(false, OTHER);
    pass_ms(SECOND_MS);
    ck_assert_uint_eq(stuck_count(rig.m.stuck), 0);
}
END_TEST

/* ---- queues that routes no longer show ---- */

#define expect_queues(to_pop, to_count)                                                                \
    do {                                                                                               \
        ck_assert_uint_eq(retired_queues_to_pop(rig.f.state, STR("g"), topic_named("T")), to_pop);     \
        ck_assert_uint_eq(retired_queues_to_count(rig.f.state, STR("g"), topic_named("T")), to_count); \
    } while (0)

static void retire_queues_with_messages(void)
{
    force_queues(6);
    store_messages("T", 2, 2, "");
    store_messages("T", 4, 2, "");
    force_queues(2);
}

START_TEST(a_pull_group_lags_in_the_retired_queues_that_it_has_begun)
{
    create_topic("Other", 8, "");
    commit("g", "Other", 7, 0);
    retire_queues_with_messages();
    expect_queues(5, 2);
    commit("g", "T", 2, 1);
    expect_queues(5, 3);
    commit("g", "T", 4, 1);
    expect_queues(5, 5);
    commit("g", "T", 4, 2);
    expect_queues(3, 3);
    trim_log();
    expect_queues(2, 2);
}
END_TEST

START_TEST(a_pop_group_lags_in_all_retired_queues)
{
    if (_i == 0)
        pop_messages(0, 1);
    else
        succeeds(
            ask_with_body(SET_MESSAGE_REQUEST_MODE, "{topic:\"T\",consumerGroup:\"g\",mode:\"POP\"}", NULL));
    retire_queues_with_messages();
    expect_queues(5, 5);
}
END_TEST

START_TEST(leases_of_deleted_messages_keep_a_retired_queue_in_view)
{
    store_messages("T", 3, 2, "");
    pop_messages(3, 1);
    force_queues(2);
    trim_log();
    expect_queues(4, 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("consume/lag");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, the_times_are_those_of_the_messages_around_the_offset);
    tcase_add_test(tc, deleted_messages_have_no_times);
    tcase_add_test(tc, a_row_on_disk_is_named_and_its_time_estimated);
    tcase_add_test(tc, what_was_pulled_and_not_committed_is_in_flight);
    tcase_add_test(tc, a_queue_stands_still_since_its_last_event);
    tcase_add_loop_test(tc, nobody_expects_some_offsets_to_move, 0, 4);
    tcase_add_test(tc, after_a_reset_only_a_pull_from_the_new_offset_counts);
    tcase_add_test(tc, a_relay_reads_for_the_group);
    tcase_add_loop_test(tc, a_growing_lag_has_a_beginning_and_a_pace, 0, 2);
    tcase_add_test(tc, a_pop_group_is_counted_by_its_leases);
    tcase_add_test(tc, a_pop_group_without_leases_stands_still_while_it_could_take_a_message);
    tcase_add_test(tc, an_unfinished_message_keeps_the_date_of_its_first_delivery);
    tcase_add_test(tc, a_message_that_waits_behind_earlier_ones_of_its_consumer_is_not_stuck);
    tcase_add_test(tc, a_consumer_that_always_starts_again_at_one_message_is_stuck);
    tcase_add_loop_test(tc, the_request_mode_makes_a_pop_group_before_its_first_pop, 0, 2);
    tcase_add_test(tc, three_failures_make_a_series_that_ten_quiet_minutes_end);
    tcase_add_test(tc, a_series_ends_with_its_message);
    tcase_add_test(tc, a_failure_outside_the_queues_is_only_counted);
    tcase_add_test(tc, stuck_queues_of_all_groups_and_topics_are_counted);
    tcase_add_test(tc, a_pull_group_lags_in_the_retired_queues_that_it_has_begun);
    tcase_add_loop_test(tc, a_pop_group_lags_in_all_retired_queues, 0, 2);
    tcase_add_test(tc, a_stuck_message_names_the_client_of_its_pop);
    tcase_add_test(tc, leases_of_deleted_messages_keep_a_retired_queue_in_view);
    return run_suite(suite);
}
