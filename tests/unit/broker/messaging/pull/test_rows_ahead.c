/* The index is loaded ahead of a consumer that has a backlog. */
#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_admin_handlers
#include "broker/state/index/rows_ahead.h"
#include "tests/unit/broker/messaging/consume/consume_rig.h"

#define BLOCKS 70

static void begin()
{
    begin_clocked();
    store_messages("T", 0, BLOCKS * ROWS_PER_BLOCK + 1, "");
    evict_index();
}

static void load_ahead(uint32_t block, uint32_t rows)
{
    state_load_rows_ahead(rig.f.state, STR("T"), 0, (uint64_t)block * ROWS_PER_BLOCK, rows);
}

static uint32_t run_loads()
{
    uint32_t count = 0;
    while (worker_run_one(rig.worker))
        count++;
    return count;
}

START_TEST(only_the_first_pull_of_a_backlog_ends_with_its_index_block)
{
    finds(pull_with(0, OWN_FILTER, "maxMsgNums", "256", NULL), ROWS_PER_BLOCK);
    for (int offset = ROWS_PER_BLOCK; offset < 2000; offset += 256) {
        rig_settle();
        finds(pull_with(offset, OWN_FILTER, "maxMsgNums", "256", NULL), offset + 256);
    }
}
END_TEST

START_TEST(a_block_is_loaded_once)
{
    load_ahead(0, ROWS_PER_BLOCK);
    load_ahead(0, ROWS_PER_BLOCK + 1);
    ck_assert_uint_eq(run_loads(), 2);
    load_ahead(0, 2 * ROWS_PER_BLOCK);
    ck_assert_uint_eq(run_loads(), 0);
}
END_TEST

START_TEST(loads_are_few_and_stay_within_the_queue)
{
    load_ahead(0, UINT32_MAX);
    ck_assert_uint_eq(run_loads(), 4);
    load_ahead(BLOCKS - 1, UINT32_MAX);
    load_ahead(BLOCKS + 1, 1);
    load_ahead(10, 0);
    state_load_rows_ahead(rig.f.state, STR("Missing"), 0, 0, 1);
    ck_assert_uint_eq(run_loads(), 1);
}
END_TEST

START_TEST(most_loads_are_kept_for_those_who_wait)
{
    for (uint32_t block = 0; block < BLOCKS; block++)
        load_ahead(block, 1);
    ck_assert_uint_eq(run_loads(), 64);
}
END_TEST

int main()
{
    Suite *suite = suite_create("pull/rows ahead");
    TCase *tc = clocked_case(suite, begin);
    tcase_add_test(tc, only_the_first_pull_of_a_backlog_ends_with_its_index_block);
    tcase_add_test(tc, a_block_is_loaded_once);
    tcase_add_test(tc, loads_are_few_and_stay_within_the_queue);
    tcase_add_test(tc, most_loads_are_kept_for_those_who_wait);
    return run_suite(suite);
}
