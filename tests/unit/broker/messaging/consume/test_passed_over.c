/* What counts as passed over while the members of a group have different filters, and how long it is reported. */
#define RIG_MODULES MODULE_consume_handlers, MODULE_client_handlers, MODULE_admin_handlers
#include "broker/messaging/consume/passed_over.h"
#include "tests/unit/broker/pipeline/clients/copies_rig.h"

static struct place report(void)
{
    struct place place = {0};
    passed_over_describe(rig.m.group_progress, queue_of_t(0), &place);
    return place;
}

START_TEST(only_what_another_member_may_want_counts)
{
    static const struct {
        const char *kind, *filter;
        uint64_t count, first_offset;
    } others[] = {{PUSHES, "B", 2, 2},          {PUSHES, "A || C", 1, 1}, {PUSHES, "*", 3, 1},
                  {PUSHES, "TAGS = 'B'", 3, 1}, {PUSHES, "A", 0, 0},      {PUSHES, "D", 0, 0},
                  {BROADCASTS, "B", 0, 0}},
      *o;
    o = &others[_i / 2];
    uint64_t first_ms = clock_wall_ms() + o->first_offset;
    store_tags("ACBAB");
    join(2, "b", o->kind, o->filter);
    if (_i % 2)
        restart();
    join(1, "a", o->kind, "A");
    ck_assert_str_eq(read_tags(1, 1, 0), "AA");
    ck_assert_uint_eq(counted(passed_over), o->count);
    ck_assert_uint_eq(report().passed_over, o->count);
    ck_assert_uint_eq(report().passed_over_ms, o->count > 0 ? first_ms : 0);
}
END_TEST

START_TEST(a_message_counts_once_until_the_offset_is_reset)
{
    join(1, "a", PUSHES, "A");
    join(2, "b", PUSHES, "B");
    uint64_t first_ms = clock_wall_ms();
    for (uint64_t count = 1; count <= 2; count++) {
        store_tags("B");
        ck_assert_str_eq(read_tags(1, 1, 0), "");
        ck_assert(counted(passed_over) == count && report().passed_over == count);
        ck_assert_uint_eq(report().passed_over_ms, first_ms);
    }
    passed_over_forget(rig.m.group_progress, queue_of_t(0));
    ck_assert_uint_eq(report().passed_over, 0);
    ck_assert_str_eq(read_tags(1, 1, 1), "");
    ck_assert(counted(passed_over) == 3 && report().passed_over_ms == first_ms + 1);
}
END_TEST

START_TEST(the_report_ends_a_day_after_the_last_such_message)
{
    join(1, "a", PUSHES, "A");
    join(2, "b", PUSHES, "B");
    store_tags("B");
    ck_assert_str_eq(read_tags(1, 1, 0), "");
    /* Check cannot report a test in which a day passes, so the record is made older. */
    pulls_on_passed_over(rig.m.pulls, queue_of_t(0))->last_ms -= 24 * HOUR_MS - 2;
    store_tags("C");
    ck_assert_str_eq(read_tags(1, 1, 1), "");
    ck_assert_uint_eq(report().passed_over, 1);
    store_tags("B");
    ck_assert_uint_eq(report().passed_over, 0);
    ck_assert_str_eq(read_tags(1, 1, 2), "");
    ck_assert_uint_eq(report().passed_over, 1);
}
END_TEST

START_TEST(a_row_that_has_left_the_cache_counts_with_an_earlier_time)
{
    join(1, "a", PUSHES, "A");
    join(2, "b", PUSHES, "B");
    uint64_t earlier_ms = clock_wall_ms();
    for (int block = 0; block < 4; block++) {
        store_messages("T", 0, ROWS_PER_BLOCK, "");
        skip_ms(1);
    }
    evict_index();
    uint64_t offset = _i ? ROWS_PER_BLOCK : 0;
    passed_over_note(rig.m.group_progress, queue_of_t(0), offset, &(struct crop){.next = offset + 1});
    ck_assert_uint_eq(report().passed_over, 1);
    ck_assert_uint_eq(report().passed_over_ms, _i ? earlier_ms : 1);
}
END_TEST

START_TEST(a_follower_leaves_such_pulls_to_the_leader)
{
    join(2, "b", PUSHES, _i ? "B" : "A");
    join(1, "a", PUSHES, "A");
    store_tags("AB");
    commit("g", "T", 0, 0);
    become_follower();
    ask_pull(ASKED, 0, 0, NULL);
    ck_assert_int_eq(is_served_here(ASKED), !_i);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("passed_over");
    TCase *t = tcase_create("passed_over");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, begin_copies, end_copies);
    tcase_add_loop_test(t, only_what_another_member_may_want_counts, 0, 14);
    tcase_add_test(t, a_message_counts_once_until_the_offset_is_reset);
    tcase_add_test(t, the_report_ends_a_day_after_the_last_such_message);
    tcase_add_loop_test(t, a_row_that_has_left_the_cache_counts_with_an_earlier_time, 0, 2);
    tcase_add_loop_test(t, a_follower_leaves_such_pulls_to_the_leader, 0, 2);
    suite_add_tcase(s, t);
    return rig_main(s);
}
