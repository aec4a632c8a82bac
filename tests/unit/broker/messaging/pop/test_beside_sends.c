/* Pops, acks and offsets beside sends that fill the log. */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_admin_handlers
#include "broker/pipeline/request/propose.h"
#include "tests/unit/broker/messaging/pop/clocked_pops.h"

#define FIRST_SEND 10
#define SENDS      380 /* More than fit into the smallest window. */

static void ask_send(int32_t opaque)
{
    rig_again(opaque);
    rig_ask(opaque, SEND_MESSAGE, SEND_FIELDS("T", "3", ""));
}

/* Returns how many of the sends are in the log. */
static uint32_t flood()
{
    static char body[1024];
    memset(body, 'x', sizeof body);
    for (int32_t i = 0; i < SENDS; i++)
        rig_ask_body(FIRST_SEND + i, SEND_MESSAGE, (struct str){body, sizeof body}, SEND_FIELDS("T", "3", ""),
                     NULL);
    return rig.pending_count;
}

static void expect_sends_in_order()
{
    rig_settle_until(rig_answered(FIRST_SEND + SENDS - 1));
    for (int32_t i = 0; i < SENDS; i++) {
        rig_expect(FIRST_SEND + i, RC_SUCCESS);
        ck_assert_int_eq(rig_number(FIRST_SEND + i, "queueOffset"), i);
    }
}

START_TEST(a_pop_passes_the_sends_of_its_own_connection)
{
    put_each("a", "");
    rig.is_one_turn = _i; /* Sends share entries. */
    uint32_t entries = flood();
    rig_again(POPPED);
    ask_pop(POPPED, "1", "queueId", "0");
    rig_until(rig.pending_count > entries);
    rig_commit();
    expect_messages(POPPED, "a");
    ck_assert(rig_answered(FIRST_SEND) && !rig_answered(FIRST_SEND + SENDS - 1));
    expect_sends_in_order();
}
END_TEST

START_TEST(sends_are_not_held_while_nobody_pops)
{
    skip_ms(MINUTE_MS);
    ck_assert_uint_eq(flood(), SENDS);
    expect_sends_in_order();
}
END_TEST

START_TEST(a_deletion_stays_behind_held_sends)
{
    ck_assert_uint_lt(flood(), SENDS);
    rig_again(ASKED);
    rig_ask(ASKED, DELETE_TOPIC_IN_BROKER, "topic", "T");
    expect_sends_in_order();
    succeeds(await_answer());
}
END_TEST

START_TEST(held_sends_do_not_overtake_lost_ones)
{
    ck_assert_uint_lt(flood(), SENDS);
    rig_lose(_i ? ERR_LOST : ERR_NOT_LEADER);
    ck_assert_uint_eq(proposals_queued_bytes(rig.f.proposals), 0);
    expect_sends_in_order();
}
END_TEST

/* The sends in its log may stay undecided for long. */
START_TEST(a_former_leader_holds_no_sends_and_keeps_their_order)
{
    ck_assert_uint_lt(flood(), SENDS);
    rig_role(false, DL_NOBODY);
    ck_assert_uint_eq(proposals_queued_bytes(rig.f.proposals), 0);
    run_loop();
    rig_role(true, SELF);
    run_loop();
    if (_i == 1)
        rig_lose(ERR_LOST);
    expect_sends_in_order();
}
END_TEST

START_TEST(a_send_is_held_for_half_of_its_time_at_most)
{
    ck_assert_uint_lt(flood(), SENDS);
    move_clock(PROPOSAL_TIMEOUT_MS / 2);
    rig_until(proposals_queued_bytes(rig.f.proposals) == 0);
    expect_sends_in_order();
}
END_TEST

START_TEST(the_window_yields_before_sends_run_out_of_room)
{
    ck_assert_uint_lt(flood(), SENDS);
    uint64_t held_bytes = proposals_queued_bytes(rig.f.proposals);
    rig.room_bytes = (uint32_t)(PROPOSALS_RESERVE_BYTES + 2 * held_bytes) - (uint32_t)_i;
    modules_on_applied(&rig.m);
    ck_assert_uint_eq(proposals_queued_bytes(rig.f.proposals), _i ? 0 : held_bytes);
    expect_sends_in_order();
}
END_TEST

START_TEST(consumers_have_room_that_sends_cannot_take)
{
    put_each("ab", "");
    pops("a", "1", "queueId", "0");
    rig.room_bytes = PROPOSALS_RESERVE_BYTES;
    rig.settings.park_max_bytes = 16384;
    rig.conn_id = 2;
    for (rig_again(FIRST_SEND); !rig_answered(FIRST_SEND);)
        ask_send(FIRST_SEND);
    rig_expect(FIRST_SEND, RC_SERVICE_NOT_AVAILABLE);
    rig.conn_id = 3;
    ack(RC_SUCCESS, handle_of(POPPED, 0));
    pops("b", "1", "queueId", "0");
    rig_again(ASKED);
    rig_ask(ASKED, UPDATE_CONSUMER_OFFSET, "consumerGroup", "h", "topic", "T", "queueId", "0", "commitOffset",
            "1");
    succeeds(await_answer());
    ck_assert_uint_eq(rig_end_of("T", 3), 0);
}
END_TEST

START_TEST(an_ack_waits_for_room_in_the_log)
{
    put_each("a", "");
    pops("a", "1", PLAIN);
    rig.room_bytes = 1;
    ask_with_handle(SCRATCH, ACK_MESSAGE, handle_of(POPPED, 0), "0", "none");
    skip_ms(STEPS_LINGER_MS);
    ck_assert(!rig_answered(SCRATCH) && leases_of(0)->count == 1);
    if (_i == 0)
        rig.room_bytes = 0;
    skip_ms(_i == 0 ? SECOND_MS : PROPOSAL_TIMEOUT_MS);
    rig_expect(SCRATCH, _i == 0 ? RC_SUCCESS : RC_SYSTEM_BUSY);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("beside sends");
    TCase *all = add_case(suite, "beside sends", begin_pops, rig_end);
    tcase_add_loop_test(all, a_pop_passes_the_sends_of_its_own_connection, 0, 2);
    tcase_add_test(all, sends_are_not_held_while_nobody_pops);
    tcase_add_test(all, a_deletion_stays_behind_held_sends);
    tcase_add_loop_test(all, held_sends_do_not_overtake_lost_ones, 0, 2);
    tcase_add_loop_test(all, a_former_leader_holds_no_sends_and_keeps_their_order, 0, 2);
    tcase_add_test(all, a_send_is_held_for_half_of_its_time_at_most);
    tcase_add_loop_test(all, the_window_yields_before_sends_run_out_of_room, 0, 2);
    tcase_add_test(all, consumers_have_room_that_sends_cannot_take);
    tcase_add_loop_test(all, an_ack_waits_for_room_in_the_log, 0, 2);
    return run_suite(suite);
}
