/* test_filter_history.c - which filters may have judged a message, the limits of a history, and its checkpoint. */
#include "broker/state/readers/filter_history.h"
#include "tests/unit/broker/state/checks.h"
#include "tests/unit/broker/state/records.h"

static void open_topic(void)
{
    setup();
    raise_level(LEVEL_OWED);
    EXPECT(put_topic("T", 1, 1) == 0 && put_group("g") == 0);
    fill_queue("T", 0, 10);
}

static struct filter_history *history(void)
{
    return state_filter_history(rig.state, STR("g"), state_topic(rig.state, STR("T")));
}

static void use(const char *expression, bool has_ended)
{
    EXPECT_OK(APPLY(FILTER_USE, FilterUse, .group = "g", .topic_uid = rig_uid(&rig, "T"),
                    .expression = {strlen(expression), (uint8_t *)expression}, .has_ended = has_ended));
}

static bool may_have_judged(const char *expression, uint64_t offset, dl_pos_t position)
{
    restart();
    return filter_may_have_judged(filter_history_find(history(), false, str_of(expression)), 0, offset,
                                  position);
}

START_TEST(a_filter_counts_from_the_offset_at_its_start_to_the_position_at_its_end)
{
    use("a", false);
    EXPECT(history()->count == 1 && commit("g", "T", 0, 4) == 0);
    note_digest();
    use("b", false);
    EXPECT(state_digest(rig.state) != noted_digest);
    EXPECT(may_have_judged("a", 3, 0) && !may_have_judged("b", 3, 0) && may_have_judged("b", 4, 0));
    use("a", true);
    dl_pos_t end = rig.state->place.end;
    EXPECT(may_have_judged("a", 9, 0) && !may_have_judged("a", 10, end) && may_have_judged("b", 10, end));
    use("a", false);
    EXPECT(may_have_judged("a", 10, end));
    EXPECT(commit("g", "T", 0, 2) == 0 && may_have_judged("b", 2, 0) && !may_have_judged("b", 1, 0));
}
END_TEST

START_TEST(a_group_that_has_read_before_its_first_filter_had_none)
{
    EXPECT_OK(commit("g", "T", 0, 4));
    use("a", true);
    EXPECT(!history());
    use("a", false);
    EXPECT(may_have_judged("", 3, 0) && !may_have_judged("a", 3, 0));
}
END_TEST

START_TEST(a_filter_that_does_not_fit_is_known_to_be_lost)
{
    for (uint32_t i = 0; i < FILTER_HISTORY_MAX; i++)
        use(numbered(i), false);
    use("n3", true);
    dl_pos_t end = filter_history_find(history(), false, STR("n3"))->until;
    EXPECT(history()->lost_until == 0);
    use("next", false);
    EXPECT(history()->lost_until == end && may_have_judged("next", 0, 0));
    use("too many", false);
    EXPECT(history()->lost_until == FILTER_IN_USE);
}
END_TEST

START_TEST(a_full_table_says_so_for_good)
{
    rig.state->filter_histories.bytes = FILTER_HISTORY_BYTES_MAX;
    use("a", false);
    restart();
    EXPECT(!history() && state_filter_histories_overflowed(rig.state));
}
END_TEST

START_TEST(a_history_goes_with_the_offsets_or_the_topic)
{
    use("a", false);
    restart();
    struct record last = last_record('U');
    EXPECT(open_with(with_length(last, 12)) == ERR_DAMAGED &&
           open_with(with_field(last, 8, 1, 2)) == ERR_DAMAGED);
    EXPECT(delete_group("g", false) == 0 && history());
    EXPECT(put_group("g") == 0 && delete_group("g", true) == 0 && !history());
    use("a", false);
    EXPECT(delete_topic("T") == 0 && rig.state->filter_histories.bytes == 0);
    restart();
    ck_assert_uint_eq(checkpoint_records(rig.state->checkpoint, STR("U")), 0);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("filter history");
    TCase *tc = add_case(suite, "filter history", open_topic, teardown);
    tcase_add_test(tc, a_filter_counts_from_the_offset_at_its_start_to_the_position_at_its_end);
    tcase_add_test(tc, a_group_that_has_read_before_its_first_filter_had_none);
    tcase_add_test(tc, a_filter_that_does_not_fit_is_known_to_be_lost);
    tcase_add_test(tc, a_full_table_says_so_for_good);
    tcase_add_test(tc, a_history_goes_with_the_offsets_or_the_topic);
    return run_suite(suite);
}
