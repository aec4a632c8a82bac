/* test_dispositions.c - the ranges of dispositions, and the verdicts that follow from every move of an offset. */
#include "broker/state/readers/verdicts.h"
#include "tests/unit/broker/state/checks.h"
#include "tests/unit/broker/state/leases/steps.h"
#include "tests/unit/broker/state/records.h"

#define MESSAGES 10u

static struct disposition_queue queue(void)
{
    return (struct disposition_queue){STR("g"), state_topic(rig.state, STR("T")), 0};
}

static void open_at(uint32_t level)
{
    setup();
    raise_level(level);
    EXPECT(put_topic("T", 2, 2) == 0 && put_group("g") == 0);
    fill_queue("T", 0, MESSAGES);
}

static void open_topic(void)
{
    open_at(LEVEL_OWED);
}

static void open_old_topic(void)
{
    open_at(LEVEL_IDENTITY);
}

/* As another table's entry would. */
static void record(uint64_t first, uint64_t end, enum disposition_kind kind)
{
    struct disposition_queue q = queue();
    dispositions_record(rig.state, &q, first, end, kind);
}

static void restart_after_entry(void)
{
    EXPECT_OK(put_group("other"));
    restart();
}

/* A letter for each message, as the checkpoint has it. A pending one has a capital, or a dot if it has no past. */
static const char *verdicts(void)
{
    static char text[MESSAGES + 1];
    restart_after_entry();
    struct disposition_queue q = queue();
    for (uint32_t i = 0; i < MESSAGES; i++) {
        struct message_verdict v = state_verdict(rig.state, &q, i);
        text[i] = (char)(!v.has_kind ? '.' : (v.is_pending ? "EDSRBIYUCF" : "edsrbiyucf")[v.kind]);
    }
    return text;
}
#define EXPECT_VERDICTS(text) ck_assert_str_eq(verdicts(), text)

static void consume_to(uint64_t offset)
{
    bool is_first = state_offset(rig.state, STR("g"), STR("T"), 0, &(uint64_t){0}) != 0;
    const struct reset_mark *mark = state_reset_mark(rig.state, STR("g"), STR("T"), 0);
    Ledgermq__Command__OffsetCommit *one =
        PROTO(OffsetCommit, offset_commit, .group = "g", .topic_uid = rig_uid(&rig, "T"), .offset = offset,
              .reset = mark ? mark->entry : 0,
              .start = is_first && state_level(rig.state) >= LEVEL_OWED ? offset + 1 : 0);
    EXPECT_OK(APPLY(OFFSETS_COMMIT, OffsetsCommit, .commits = &one, .n_commits = 1));
}

static void lease_step(uint8_t kind, uint64_t offset, uint32_t count)
{
    struct lease_step step = {
        .kind = kind, .offset = offset, .count = count, .pop_ms = 7, .invisible_ms = 1000};
    EXPECT(apply_steps("g", &step, 1) == 0 && state_lease_outcomes(rig.state)[0] == LEASE_DONE);
}

START_TEST(a_start_and_a_reset_are_no_consumption)
{
    EXPECT_VERDICTS("..........");
    consume_to(2);
    consume_to(4);
    reset("g", 0, 7);
    consume_to(8);
    EXPECT_VERDICTS("bbccrrrc..");
}
END_TEST

START_TEST(a_reset_back_keeps_what_was_consumed_and_frees_the_rest)
{
    consume_to(1);
    consume_to(4);
    reset("g", 0, 7);
    reset("g", 0, 0);
    EXPECT_VERDICTS(".CCC......");
    reset("g", 0, 5);
    EXPECT_VERDICTS("rcccr.....");
    reset("g", 0, -1);
    EXPECT_VERDICTS(".CCC......");
    consume_to(0);
    consume_to(9);
    EXPECT_VERDICTS("ccccccccc.");
    ck_assert_uint_eq(rig.state->dispositions.count, 0);
}
END_TEST

START_TEST(a_reset_of_a_pop_group_passes_only_what_is_unacknowledged)
{
    lease_step(LEASE_START, 1, 0);
    lease_step(LEASE_TAKE, 1, 6);
    lease_step(LEASE_ACK, 2, 2);
    lease_step(LEASE_ACK, 5, 2);
    EXPECT_VERDICTS("b.cc.cc...");
    record(6, 7, DISPOSITION_SKIPPED);
    reset("g", 0, 3);
    EXPECT_VERDICTS("brcC.C....");
    reset("g", 0, 9);
    EXPECT_VERDICTS("brccrcrrr.");
    record(8, 9, DISPOSITION_SKIPPED);
    reset("g", 0, 5);
    EXPECT_VERDICTS("brccrC....");
}
END_TEST

START_TEST(only_an_operator_undoes_a_skip)
{
    consume_to(0);
    record(1, 2, DISPOSITION_SKIPPED);
    EXPECT_VERDICTS(".s........");
    consume_to(3);
    consume_to(0);
    EXPECT_VERDICTS("CsC.......");
    reset("g", 0, 4);
    EXPECT_VERDICTS("cscr......");
    reset("g", 0, 1);
    consume_to(2);
    EXPECT_VERDICTS("ccC.......");
}
END_TEST

/* A group that pulls has leases for the messages that wait for another member. */
START_TEST(the_reset_of_a_skip_undoes_no_skip)
{
    EXPECT_OK(put_topic("%DLQ%g", 1, 1));
    lease_step(LEASE_START, 0, 0);
    lease_step(LEASE_DEFER, 0, 5);
    for (uint64_t offset = 2; offset < 4; offset++) {
        const struct reset_mark *mark = state_reset_mark(rig.state, STR("g"), STR("T"), 0);
        entry_carry(&e, CMD_MESSAGE_SKIP,
                    PROTO(MessageSkip, message_skip, .group = "g", .topic_uid = rig_uid(&rig, "T"),
                          .offset = offset, .resets = true, .reset = mark ? mark->entry : 0),
                    "%DLQ%g", 0, "d");
        EXPECT_OK(apply());
    }
    EXPECT_VERDICTS("..ss......");
}
END_TEST

START_TEST(an_offset_from_an_older_level_proves_nothing)
{
    consume_to(0);
    consume_to(2);
    reset("g", 0, 4);
    ck_assert_uint_eq(rig.state->dispositions.count, 0);
    raise_level(LEVEL_OWED);
    EXPECT_VERDICTS("uuuu......");
    consume_to(6);
    EXPECT_VERDICTS("uuuucc....");
    reset("g", 0, 1);
    reset("g", 0, 7);
    EXPECT_VERDICTS("uuuuccr...");
    reset("g", 0, 1);
    consume_to(3);
    EXPECT_VERDICTS("uccUCC....");
}
END_TEST

START_TEST(a_full_table_makes_verdicts_unknown_and_refuses_operators)
{
    consume_to(0);
    consume_to(2);
    rig.state->dispositions.count = DISPOSITIONS_OF_MOVES_MAX;
    reset("g", 0, 4);
    consume_to(5);
    rig.state->dispositions.count = DISPOSITIONS_MAX - 2;
    EXPECT(dispositions_have_room(rig.state, 1) && !dispositions_have_room(rig.state, 2));
    EXPECT_VERDICTS("uuuuu.....");
    consume_to(6);
    EXPECT_VERDICTS("uuuuuc....");
}
END_TEST

START_TEST(ranges_agree_with_an_array)
{
    enum { OFFSETS = 60, NO_KIND = DISPOSITION_KINDS };
    uint8_t model[OFFSETS + 1];
    memset(model, NO_KIND, sizeof model);
    for (uint64_t round = 0; round < 3000; round++) {
        struct disposition_queue q = queue();
        uint64_t r = digest_u64(DIGEST_SEED, round), first = r % 54, end = first + (r >> 8) % 7;
        uint8_t kind = (uint8_t)((r >> 16) % 3), action = (uint8_t)((r >> 24) % 4);
        if (action == 0)
            record(first, end, kind);
        else if (action == 1)
            EXPECT(dispositions_fill(rig.state, &q, first, end, kind));
        else
            dispositions_erase(rig.state, &q, first, end, DISPOSITION_BIT(kind));
        for (uint64_t i = first; i < end; i++)
            if (action == 0 || model[i] == (action == 1 ? NO_KIND : kind))
                model[i] = action < 2 ? kind : NO_KIND;
        if (round % 100 == 0)
            restart_after_entry();
        q = queue();
        uint64_t count = 0, ranges = 0, next = first;
        for (uint64_t i = 0; i <= OFFSETS; i++) {
            const struct disposition *range = state_disposition(rig.state, &q, i);
            EXPECT((range ? range->kind : NO_KIND) == model[i]);
            count += i >= first && i < first + 20 && model[i] == kind;
            ranges += model[i] != NO_KIND && (i == 0 || model[i - 1] != model[i]);
        }
        while (model[next] <= DISPOSITION_DISCARDED)
            next++;
        EXPECT(state_disposition_count(rig.state, &q, kind, first, first + 20) == count);
        EXPECT(state_next_without_disposition(rig.state, &q, first, DISPOSITIONS_OF_LETTERS) == next);
        EXPECT(rig.state->dispositions.count == ranges);
    }
}
END_TEST

START_TEST(scattered_letters_join_into_one_range_with_both_times)
{
    const uint64_t letters = 100000;
    rig.state->clock_ms = 5;
    for (uint64_t i = letters; i > 0; i -= 2)
        record(i - 1, i, DISPOSITION_RESENT);
    ck_assert_uint_eq(rig.state->dispositions.count, letters / 2);
    rig.state->clock_ms = 9;
    for (uint64_t i = 0; i < letters; i += 2)
        record(i, i + 1, DISPOSITION_RESENT);
    struct disposition_queue q = queue();
    const struct disposition *range = state_disposition(rig.state, &q, 0);
    EXPECT(range->end == letters && range->earliest_ms == 5 && range->latest_ms == 9);
    rig_flush(&rig);
    ck_assert_uint_eq(rig.state->dispositions.count, 1);
}
END_TEST

START_TEST(records_go_with_their_group_and_topic_but_letters_outlive_the_group)
{
    consume_to(2);
    note_digest();
    record(5, 6, DISPOSITION_RESENT);
    EXPECT(state_digest(rig.state) != noted_digest);
    EXPECT_OK(delete_group("g", false));
    EXPECT_VERDICTS("bb...E....");
    EXPECT_OK(delete_group("g", true));
    EXPECT_VERDICTS(".....E....");
    EXPECT_OK(delete_topic("T"));
    ck_assert_uint_eq(rig.state->dispositions.count, 0);
    restart();
    rig_flush(&rig);
    ck_assert_uint_eq(checkpoint_records(rig.state->checkpoint, STR("V")), 0);
}
END_TEST

START_TEST(a_first_commit_proves_only_what_lies_behind_a_known_start)
{
    EXPECT_OK(commit("g", "T", 0, 3));
    EXPECT_VERDICTS("fff.......");
    EXPECT_OK(delete_group("g", true));
    Ledgermq__Command__OffsetCommit *one =
        PROTO(OffsetCommit, offset_commit, .group = "g", .topic_uid = rig_uid(&rig, "T"), .offset = 5,
              .start = 2 + 1);
    EXPECT_OK(APPLY(OFFSETS_COMMIT, OffsetsCommit, .commits = &one, .n_commits = 1));
    EXPECT_VERDICTS("bbccc.....");
}
END_TEST

START_TEST(a_trim_takes_the_ranges_that_lie_wholly_below_the_floor)
{
    record(0, 2, DISPOSITION_RESENT);
    record(2, 3, DISPOSITION_DISCARDED);
    record(4, 7, DISPOSITION_RESENT);
    Ledgermq__Command__DispositionFloor *floors[] = {
        PROTO(DispositionFloor, disposition_floor, .group = "g", .topic_uid = 99, .offset = 9),
        PROTO(DispositionFloor, disposition_floor, .group = "g", .topic_uid = rig_uid(&rig, "T"),
              .offset = 6)};
    EXPECT_CHANGED(APPLY(DISPOSITIONS_TRIM, DispositionsTrim, .floors = floors, .n_floors = 2));
    EXPECT_VERDICTS("....EEE...");
}
END_TEST

START_TEST(a_damaged_record_is_refused)
{
    consume_to(2);
    record(4, 6, DISPOSITION_SKIPPED);
    restart_after_entry();
    struct record last = last_record('V');
    struct key inside = last.key;
    inside.bytes[14] = 1;
    EXPECT(open_with(last) == 0);
    EXPECT(open_with(with_field(last, 0, 1, DISPOSITION_KINDS)) == ERR_DAMAGED);
    EXPECT(open_with(with_field(last, 1, 8, 4)) == ERR_DAMAGED);
    EXPECT(open_with(with_length(last, 24)) == ERR_DAMAGED);
    EXPECT(open_with(copied_to(last, inside)) == ERR_DAMAGED);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("dispositions");
    TCase *tc = add_case(suite, "dispositions", open_topic, teardown);
    tcase_add_test(tc, a_start_and_a_reset_are_no_consumption);
    tcase_add_test(tc, a_reset_back_keeps_what_was_consumed_and_frees_the_rest);
    tcase_add_test(tc, a_reset_of_a_pop_group_passes_only_what_is_unacknowledged);
    tcase_add_test(tc, only_an_operator_undoes_a_skip);
    tcase_add_test(tc, the_reset_of_a_skip_undoes_no_skip);
    tcase_add_test(tc, a_full_table_makes_verdicts_unknown_and_refuses_operators);
    tcase_add_test(tc, ranges_agree_with_an_array);
    tcase_add_test(tc, scattered_letters_join_into_one_range_with_both_times);
    tcase_add_test(tc, records_go_with_their_group_and_topic_but_letters_outlive_the_group);
    tcase_add_test(tc, a_first_commit_proves_only_what_lies_behind_a_known_start);
    tcase_add_test(tc, a_trim_takes_the_ranges_that_lie_wholly_below_the_floor);
    tcase_add_test(tc, a_damaged_record_is_refused);
    tc = add_case(suite, "upgrade", open_old_topic, teardown);
    tcase_add_test(tc, an_offset_from_an_older_level_proves_nothing);
    return run_suite(suite);
}
