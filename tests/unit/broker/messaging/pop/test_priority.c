/* Tests that no lower priority overtakes when a pop finds messages that it cannot deliver. */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_admin_handlers
#include "broker/pipeline/context/counters.h"
#include "tests/unit/broker/messaging/pop/pop_rig.h"

#define BY_SQL   "expType", "SQL92", "exp", "TAGS = 'y'"
#define LOW      PROP_PRIORITY "\0010\2TAGS\1y\2"
#define HIGH     PROP_PRIORITY "\0013\2TAGS\1y\2"
#define UNWANTED PROP_PRIORITY "\0013\2TAGS\1n\2"

static void begin(void)
{
    pop_rig_begin();
    expect(RC_SUCCESS, UPDATE_AND_CREATE_TOPIC, NULL, "topic", "T", "readQueueNums", "4", "writeQueueNums",
           "4", "attributes", "+message.type=PRIORITY");
}

/* Stores a high and a low message, and deletes all earlier ones during the first read of a pop. */
static void pop_while_trimming(int32_t opaque)
{
    dl_pos_t kept = state_place(rig.f.state).end;
    put("0", "high", HIGH);
    put("0", "low", LOW);
    rig.cold = true;
    ask_pop(opaque, "4", BY_SQL);
    rig_until(rig.f.counters->cold_read_bytes > 0);
    state_trim(rig.f.state, kept);
    rig.cold = false;
    rig_read_done(0);
    rig_settle_until(rig_answered(opaque));
}

START_TEST(a_deleted_lease_lets_no_lower_priority_overtake)
{
    put("0", "a", HIGH);
    put("0", "b", HIGH);
    put("0", "c", HIGH);
    pop_now(1, "3", BY_SQL);
    expect_messages(1, "a b c");
    nack(handle_of(1, 0));
    nack(handle_of(1, 2));
    pop_while_trimming(2);
    expect_messages(2, "a' high low");
}
END_TEST

START_TEST(a_deleted_new_message_lets_no_lower_priority_overtake)
{
    for (int i = 0; i < 20; i++) /* They are more than one read takes. */
        put("0", "unwanted", UNWANTED);
    pop_while_trimming(1);
    expect_messages(1, "high low");
}
END_TEST

/* The pop finds 32 due leases first, which are deleted (0) or have had their last attempt (1). */
START_TEST(a_due_lease_is_found_behind_many_that_end)
{
    for (uint32_t i = 0; i < 32; i++)
        put("0", "old", HIGH);
    dl_pos_t kept = state_place(rig.f.state).end;
    pop_now(1, "32", PLAIN);
    for (uint32_t i = 0; i < 32; i++)
        nack(handle_of(1, i));
    pop_now(2, "32", PLAIN);
    put("0", "kept", HIGH);
    put("0", "low", LOW);
    pop_now(3, "1", PLAIN);
    expect_messages(3, "kept");
    for (uint32_t i = 0; i < 32; i++)
        nack(handle_of(2, i));
    nack(handle_of(3, 0));
    if (_i == 0)
        state_trim(rig.f.state, kept);
    else
        put_group("\"retryMaxTimes\":1");
    pop_now(4, "1", PLAIN);
    expect_messages(4, "kept'");
}
END_TEST

START_TEST(a_lease_that_becomes_due_behind_a_new_message_ends_the_response)
{
    put("0", "old", HIGH);
    pop_now(1, "1", PLAIN);
    put("0", "new", HIGH);
    put("0", "low", LOW);
    rig.cold = true;
    ask_pop(2, "4", PLAIN);
    rig_until(rig.f.counters->cold_read_bytes > 0);
    rig.cold = false;
    nack(handle_of(1, 0));
    rig_read_done(0);
    rig_settle_until(rig_answered(2));
    expect_messages(2, "new");
    pop_now(3, "4", PLAIN);
    expect_messages(3, "old' low");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("pop/priority");
    TCase *tc = add_case(suite, "priority", begin, rig_end);
    tcase_add_test(tc, a_deleted_lease_lets_no_lower_priority_overtake);
    tcase_add_test(tc, a_deleted_new_message_lets_no_lower_priority_overtake);
    tcase_add_loop_test(tc, a_due_lease_is_found_behind_many_that_end, 0, 2);
    tcase_add_test(tc, a_lease_that_becomes_due_behind_a_new_message_ends_the_response);
    return run_suite(suite);
}
