/* The leader's memory budgets for leases and undecided transactions. */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_admin_handlers
#include "broker/messaging/transaction/half_budget.h"
#include "tests/unit/broker/messaging/pop/clocked_pops.h"

START_TEST(pops_wait_when_leases_fill_their_budget)
{
    state_lease_set_budget(rig.f.state, UINT64_C(80) * LEASE_MEMORY_BYTES);
    store_messages("T", 0, 100, "");
    pop_now(HELD, "32", PLAIN);
    pop_now(HELD + 1, "32", PLAIN);
    ck_assert_uint_eq(leases_of(0)->count, 40);
    ck_assert_uint_gt(state_lease_capacity(rig.f.state, leases_of(0)), 0);
    start_pop(HELD + 2, "32", WAITS);
    ck_assert(!rig_answered(HELD + 2));
    ack(RC_SUCCESS, handle_of(HELD, 0));
    rig_settle_until(rig_answered(HELD + 2));
    ck_assert_uint_eq(count_popped(HELD + 2), 1);
    state_lease_set_budget(rig.f.state, UINT64_C(42) * LEASE_MEMORY_BYTES);
    ck_assert_uint_eq(state_lease_room(rig.f.state, NULL), 32);
    state_lease_set_budget(rig.f.state, UINT64_C(40) * LEASE_MEMORY_BYTES);
    ck_assert_uint_eq(state_lease_room(rig.f.state, NULL), 1);
}
END_TEST

/* Returns how many transactions the producer group can begin. */
static uint32_t fill_with_halves(const char *group)
{
    uint32_t count = 0;
    for (; count < 1000; count++) {
        rig_again(ASKED);
        rig_ask(ASKED, SEND_MESSAGE, SEND_FIELDS_OF(group, "T", "2", "TRAN_MSG\1true\2"));
        rig_commit();
        if (rig_answer(ASKED)->code != RC_SUCCESS)
            break;
    }
    rig_expect(ASKED, RC_SERVICE_NOT_AVAILABLE);
    ck_assert(memmem(rig.cmd.remark.p, rig.cmd.remark.len, "transactionsMaxBytes", 20));
    return count;
}

START_TEST(transactions_are_refused_when_they_fill_their_budget)
{
    rig.settings.transactions_max_bytes = INT64_C(400) * HALF_BUDGET_ROW_BYTES;
    ck_assert_uint_eq(fill_with_halves("stuck"), 350);
    ck_assert_uint_eq(fill_with_halves("healthy"), 50);
    put_each("a", "");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("memory budgets");
    TCase *all = add_case(suite, "memory budgets", begin_pops, rig_end);
    tcase_add_test(all, pops_wait_when_leases_fill_their_budget);
    tcase_add_test(all, transactions_are_refused_when_they_fill_their_budget);
    return run_suite(suite);
}
