/* test_redeliveries.c - what REDELIVERY and LETTERS_SETTLE store and record, and what they refuse. */
#include "broker/state/tables/dispositions.h"
#include "broker/state/tables/redeliveries.h"
#include "tests/unit/broker/state/records.h"

#define LETTERS DLQ_PREFIX "g"
#define RETRIES RETRY_PREFIX "g"

static void open_topics(void)
{
    setup();
    raise_level(LEVEL_OWED);
    EXPECT_OK(put_group("g"));
    EXPECT_OK(put_topic("T", 2, 2));
    EXPECT_OK(put_topic(LETTERS, 1, 1));
    EXPECT_OK(put_topic(RETRIES, 1, 1));
    fill_queue("T", 1, 4);
    fill_queue(LETTERS, 0, 4);
}

/* Names two neighbouring messages of the source's last queue, and carries a copy for each letter of `bodies`. */
static int32_t redeliver(const char *source, uint64_t first, uint64_t id, uint32_t round, const char *target,
                         const char *bodies)
{
    uint32_t queue_id = strcmp(source, "T") == 0;
    entry_carry(&e, CMD_REDELIVERY,
                PROTO(Redelivery, redelivery, .group = "g", .source_uid = rig_uid(&rig, source),
                      .queues = (uint32_t[]){queue_id, queue_id}, .n_queues = 2,
                      .offsets = (uint64_t[]){first, first + 1}, .n_offsets = 2, .replay_id = id,
                      .round = round),
                target, 0, bodies);
    return apply();
}

static int32_t replay(uint64_t first, uint64_t id, uint32_t round)
{
    return redeliver("T", first, id, round, RETRIES, "ab");
}

static int32_t discard(const char *topic, uint64_t offset)
{
    return APPLY(LETTERS_SETTLE, LettersSettle, .topic_uid = rig_uid(&rig, topic), .queues = (uint32_t[]){0},
                 .n_queues = 1, .offsets = &offset, .n_offsets = 1, .discards = true);
}

static const struct topic *letters(void)
{
    return state_topic(rig.state, STR(LETTERS));
}

/* Two requests may have read the same messages before either entry is applied. */
START_TEST(an_entry_that_overlaps_an_earlier_one_stores_nothing)
{
    const char *source = _i == 0 ? "T" : LETTERS;
    EXPECT_OK(redeliver(source, 0, 7, 0, RETRIES, "ab"));
    restart();
    EXPECT_UNCHANGED(redeliver(source, 1, 7, 0, RETRIES, "bc"), RC_SYSTEM_BUSY);
    EXPECT_OK(redeliver(source, 2, 7, 0, RETRIES, "cd"));
    EXPECT(end_of(RETRIES, 0) == 4);
}
END_TEST

START_TEST(only_a_later_round_starts_over)
{
    EXPECT_OK(replay(2, 7, 1));
    restart();
    EXPECT_UNCHANGED(replay(2, 7, 1), RC_SYSTEM_BUSY);
    EXPECT_UNCHANGED(replay(0, 7, 0), RC_SYSTEM_BUSY);
    EXPECT_OK(replay(0, 7, 2));
    EXPECT_OK(replay(2, 7, 2));
    EXPECT_OK(replay(2, 8, 0));
}
END_TEST

START_TEST(an_impossible_entry_is_refused)
{
    EXPECT_OK(put_topic(RETRY_PREFIX "other", 1, 1));
    EXPECT_UNCHANGED(replay(3, 7, 0), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(redeliver("T", 0, 7, 0, RETRIES, "a"), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(redeliver("T", 0, 7, 0, RETRIES, "abc"), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(redeliver("T", 0, 7, 0, "T", "ab"), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(redeliver("T", 0, 7, 0, RETRY_PREFIX "other", "ab"), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(discard(LETTERS, 4), RC_INVALID_PARAMETER);
    fill_queue("T", 0, 1);
    EXPECT_UNCHANGED(discard("T", 0), RC_INVALID_PARAMETER);
}
END_TEST

/* Each place is the first dead letter. */
static int32_t discard_places(size_t queue_count, size_t offset_count)
{
    static uint32_t queues[PLACES_MAX + 1];
    static uint64_t offsets[PLACES_MAX + 1];
    return APPLY(LETTERS_SETTLE, LettersSettle, .topic_uid = rig_uid(&rig, LETTERS), .queues = queues,
                 .n_queues = queue_count, .offsets = offsets, .n_offsets = offset_count, .discards = true);
}

START_TEST(an_entry_has_a_queue_for_each_offset_and_a_limited_number_of_them)
{
    EXPECT_UNCHANGED(discard_places(0, 0), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(discard_places(2, 1), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(discard_places(PLACES_MAX + 1, PLACES_MAX + 1), RC_INVALID_PARAMETER);
    EXPECT_CHANGED(discard_places(PLACES_MAX, PLACES_MAX));
}
END_TEST

START_TEST(nothing_is_stored_or_settled_on_standby_or_without_room_for_its_record)
{
    rig.state->migration.phase = MIGRATION_COPYING;
    EXPECT_UNCHANGED(replay(0, 7, 0), RC_ILLEGAL_OPERATION);
    rig.state->migration.phase = MIGRATION_NONE;
    rig.state->dispositions.count += DISPOSITIONS_MAX;
    EXPECT_UNCHANGED(redeliver(LETTERS, 0, 7, 0, RETRIES, "ab"), RC_ILLEGAL_OPERATION);
    EXPECT_UNCHANGED(discard(LETTERS, 0), RC_ILLEGAL_OPERATION);
    rig.state->dispositions.count -= DISPOSITIONS_MAX;
    EXPECT(end_of(RETRIES, 0) == 0 && state_letters_waiting(rig.state, letters(), 0) == 4);
}
END_TEST

/* Verdicts and the trimming of records look for them under this name. */
START_TEST(a_settled_letter_is_recorded_under_its_group)
{
    EXPECT(discard(LETTERS, 0) == 0 && redeliver(LETTERS, 1, 7, 0, RETRIES, "bc") == 0);
    const struct disposition_queue q = {STR("g"), letters(), 0};
    ck_assert_uint_eq(state_disposition_count(rig.state, &q, DISPOSITION_DISCARDED, 0, 4), 1);
    ck_assert_uint_eq(state_disposition_count(rig.state, &q, DISPOSITION_RESENT, 0, 4), 2);
}
END_TEST

START_TEST(the_replay_that_was_used_longest_ago_is_forgotten)
{
    for (uint64_t id = 0; id < REPLAYS_MAX; id++)
        EXPECT_OK(replay(0, id, 0));
    EXPECT_OK(replay(2, 0, 0));
    restart();
    EXPECT_UNCHANGED(replay(0, 1, 0), RC_SYSTEM_BUSY);
    EXPECT_OK(replay(0, REPLAYS_MAX, 0));
    restart();
    EXPECT_UNCHANGED(replay(0, 0, 0), RC_SYSTEM_BUSY);
    EXPECT_OK(replay(0, 1, 0));
}
END_TEST

START_TEST(a_replay_goes_with_its_group_or_topic)
{
    EXPECT_OK(replay(0, 7, 0));
    struct record r = last_record('J');
    EXPECT_DAMAGED(with_length(r, r.len - 1));
    EXPECT_DAMAGED(with_key_length(r, r.key.len - 1));
    EXPECT_OK(_i == 0 ? delete_group("g", false) : delete_topic("T"));
    restart();
    EXPECT(record_at(r.key).is_missing);
}
END_TEST

START_TEST(letters_wait_unless_they_are_settled_or_before_an_old_bookmark)
{
    EXPECT_OK(discard(LETTERS, 1));
    EXPECT(state_letters_waiting(rig.state, letters(), 0) == 3 &&
           state_first_unsettled(rig.state, letters(), 0) == 0);
    EXPECT_OK(commit("TOOLS_CONSUMER", LETTERS, 0, 1));
    EXPECT(state_letters_waiting(rig.state, letters(), 0) == 2 &&
           state_first_unsettled(rig.state, letters(), 0) == 2);
    EXPECT_OK(redeliver(LETTERS, 2, 7, 0, RETRIES, "cd"));
    EXPECT_OK(discard(LETTERS, 3));
    restart();
    static const enum letter_state states[] = {LETTER_RESENT, LETTER_DISCARDED, LETTER_RESENT, LETTER_RESENT};
    for (uint64_t offset = 0; offset < 4; offset++)
        EXPECT(state_letter_span(rig.state, letters(), 0, offset).state == states[offset]);
    EXPECT(state_letters_waiting(rig.state, letters(), 0) == 0 &&
           state_first_unsettled(rig.state, letters(), 0) == 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("redeliveries");
    TCase *tc = add_case(suite, "redeliveries", open_topics, teardown);
    tcase_add_loop_test(tc, an_entry_that_overlaps_an_earlier_one_stores_nothing, 0, 2);
    tcase_add_test(tc, only_a_later_round_starts_over);
    tcase_add_test(tc, an_impossible_entry_is_refused);
    tcase_add_test(tc, an_entry_has_a_queue_for_each_offset_and_a_limited_number_of_them);
    tcase_add_test(tc, nothing_is_stored_or_settled_on_standby_or_without_room_for_its_record);
    tcase_add_test(tc, a_settled_letter_is_recorded_under_its_group);
    tcase_add_test(tc, the_replay_that_was_used_longest_ago_is_forgotten);
    tcase_add_loop_test(tc, a_replay_goes_with_its_group_or_topic, 0, 2);
    tcase_add_test(tc, letters_wait_unless_they_are_settled_or_before_an_old_bookmark);
    return run_suite(suite);
}
