/* test_skips.c - MESSAGE_SKIP stores one dead letter, lets the group go on, and touches no other message. */
#include "broker/state/readers/verdicts.h"
#include "tests/unit/broker/state/checks.h"
#include "tests/unit/broker/state/leases/steps.h"

#define MESSAGES 6u
#define LETTERS  DLQ_PREFIX "g"
#define DUE_MS   9000u

#define SKIP(...) apply_skip(*PROTO(MessageSkip, message_skip, .offset = __VA_ARGS__))

static void open_topics(void)
{
    setup();
    raise_level(LEVEL_OWED);
    EXPECT(put_topic("T", 1, 1) == 0 && put_topic(LETTERS, 1, 1) == 0 && put_group("g") == 0);
    fill_queue("T", 0, MESSAGES);
}

/* The group is "g" and the topic "T", unless the command names others. */
static int32_t apply_skip(Ledgermq__Command__MessageSkip skip)
{
    skip.group = skip.group ? skip.group : "g";
    skip.topic_uid = skip.topic_uid ? skip.topic_uid : rig_uid(&rig, "T");
    entry_carry(&e, CMD_MESSAGE_SKIP, &skip, LETTERS, 0, "d");
    return apply();
}

static void lease_step(uint8_t kind, uint64_t offset, uint32_t count)
{
    struct lease_step step = {
        .kind = kind, .offset = offset, .count = count, .pop_ms = 7, .invisible_ms = 1000};
    EXPECT(apply_steps("g", &step, 1) == 0 && state_lease_outcomes(rig.state)[0] == LEASE_DONE);
}

/* Starts the group at offset 0, and leases so many messages. */
static void pop(uint32_t count)
{
    lease_step(LEASE_START, 0, 0);
    lease_step(LEASE_TAKE, 0, count);
}

/* Returns, after a restart, a letter for each message: s is skipped, c consumed, and a dot still to come. */
static const char *verdicts(void)
{
    static char text[MESSAGES + 1];
    restart();
    const struct disposition_queue q = {STR("g"), state_topic(rig.state, STR("T")), 0};
    for (uint32_t i = 0; i < MESSAGES; i++) {
        struct message_verdict v = state_verdict(rig.state, &q, i);
        text[i] = (char)(v.is_pending                     ? '.'
                         : v.kind == DISPOSITION_SKIPPED  ? 's'
                         : v.kind == DISPOSITION_CONSUMED ? 'c'
                                                          : '?');
    }
    return text;
}

#define EXPECT_GROUP(text, offset, letters)                \
    do {                                                   \
        ck_assert_str_eq(verdicts(), text);                \
        ck_assert_uint_eq(committed("g", "T", 0), offset); \
        ck_assert_uint_eq(end_of(LETTERS, 0), letters);    \
    } while (0)

static dl_index_t last_reset(void)
{
    const struct reset_mark *mark = state_reset_mark(rig.state, STR("g"), STR("T"), 0);
    return mark ? mark->entry : 0;
}

START_TEST(a_skip_ends_its_own_lease_and_is_stored_once)
{
    pop(3);
    EXPECT_OK(SKIP(1));
    EXPECT_GROUP(".s....", 0, 1);
    EXPECT(!state_lease(queue_of("g", 0), 1) && queue_of("g", 0)->cursor == 3);
    EXPECT_UNCHANGED(SKIP(1), 0);
    EXPECT_OK(SKIP(0));
    EXPECT_GROUP("ss....", 2, 2);
}
END_TEST

START_TEST(the_cursor_passes_a_skipped_message_only_if_that_is_the_next)
{
    lease_step(LEASE_START, 0, 0);
    EXPECT(SKIP(1) == 0 && SKIP(1) == 0);
    EXPECT_GROUP(".s....", 0, 1);
    EXPECT_OK(SKIP(0));
    EXPECT_GROUP("ss....", 1, 2);
}
END_TEST

START_TEST(a_message_that_was_acknowledged_meanwhile_is_not_skipped)
{
    pop(3);
    EXPECT_OK(SKIP(2));
    lease_step(LEASE_ACK, 1, 1);
    EXPECT_UNCHANGED(SKIP(1), RC_ILLEGAL_OPERATION);
    EXPECT_GROUP(".cs...", 0, 1);
}
END_TEST

START_TEST(a_pulling_group_keeps_its_offset_unless_the_skip_resets_it)
{
    EXPECT(commit("g", "T", 0, 0) == 0 && commit("g", "T", 0, 1) == 0);
    EXPECT_UNCHANGED(SKIP(0), RC_ILLEGAL_OPERATION);
    EXPECT(SKIP(1) == 0 && last_reset() == 0);
    EXPECT_GROUP("cs....", 1, 1);
    EXPECT(SKIP(3, .resets = true, .resume_offset = 3) == 0 && last_reset() == rig.index);
    EXPECT_GROUP("cscs..", 3, 2);
    EXPECT_OK(SKIP(4, .resets = true, .resume_offset = 2, .reset = last_reset()));
    EXPECT_GROUP("cscss.", 3, 3);
    EXPECT_OK(SKIP(5, .resets = true, .resume_offset = MESSAGES, .reset = last_reset()));
    EXPECT_GROUP("cscsss", MESSAGES, 4);
}
END_TEST

/* The leader chose the offset before the reset, so the skip would pass messages that are unread again. */
START_TEST(a_skip_that_a_reset_has_overtaken_is_refused)
{
    EXPECT_OK(commit("g", "T", 0, 3));
    reset("g", 0, 0);
    EXPECT_UNCHANGED(SKIP(3, .resets = true, .resume_offset = 4), RC_ILLEGAL_OPERATION);
    EXPECT_GROUP("......", 0, 0);
}
END_TEST

START_TEST(an_impossible_skip_is_refused)
{
    EXPECT_UNCHANGED(SKIP(0), RC_ILLEGAL_OPERATION); /* The group has no offset yet. */
    pop(1);
    EXPECT_UNCHANGED(SKIP(MESSAGES), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(SKIP(0, .queue_id = 1), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(SKIP(0, .topic_uid = 99), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(SKIP(0, .group = ""), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(SKIP(0, .resets = true, .resume_offset = MESSAGES + 1), RC_ILLEGAL_OPERATION);
}
END_TEST

static Ledgermq__Command__DueRef park_retry(void)
{
    entry_carry(&e, CMD_MESSAGE_LATER, PROTO(MessageLater, message_later, .due_ms = DUE_MS), "T", 0, "r");
    dl_pos_t position = rig.position + entry_messages_at(&e);
    EXPECT(apply() == 0 && state_agenda_count(rig.state) == 1);
    return *PROTO(DueRef, due_ref, .due_ms = DUE_MS, .position = position);
}

START_TEST(a_skipped_retry_is_never_delivered)
{
    Ledgermq__Command__DueRef retry = park_retry(), delivered = retry;
    delivered.position++;
    EXPECT_UNCHANGED(SKIP(MESSAGES, .retry = &delivered), RC_ILLEGAL_OPERATION);
    EXPECT_OK(SKIP(MESSAGES, .retry = &retry));
    restart();
    EXPECT_UNCHANGED(SKIP(MESSAGES, .retry = &retry), 0);
    EXPECT(state_agenda_count(rig.state) == 0 && end_of(LETTERS, 0) == 1);
}
END_TEST

/* The loop chooses a leased message, a pulled one, or a retry that waits. */
START_TEST(a_message_stays_if_its_letter_or_its_record_cannot_be_stored)
{
    Ledgermq__Command__DueRef retry = park_retry();
    pop(1);
    auto skip = *PROTO(MessageSkip, message_skip, .offset = _i == 2 ? MESSAGES : 0, .resets = _i == 1,
                       .resume_offset = 1, .retry = _i == 2 ? &retry : nullptr);
    rig.state->dispositions.count += DISPOSITIONS_MAX;
    EXPECT_UNCHANGED(apply_skip(skip), RC_SYSTEM_ERROR);
    rig.state->dispositions.count -= DISPOSITIONS_MAX;
    EXPECT_OK(delete_topic(LETTERS));
    EXPECT_UNCHANGED(apply_skip(skip), RC_TOPIC_NOT_EXIST);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("skips");
    TCase *tc = add_case(suite, "skips", open_topics, teardown);
    tcase_add_test(tc, a_skip_ends_its_own_lease_and_is_stored_once);
    tcase_add_test(tc, the_cursor_passes_a_skipped_message_only_if_that_is_the_next);
    tcase_add_test(tc, a_message_that_was_acknowledged_meanwhile_is_not_skipped);
    tcase_add_test(tc, a_pulling_group_keeps_its_offset_unless_the_skip_resets_it);
    tcase_add_test(tc, a_skip_that_a_reset_has_overtaken_is_refused);
    tcase_add_test(tc, an_impossible_skip_is_refused);
    tcase_add_test(tc, a_skipped_retry_is_never_delivered);
    tcase_add_loop_test(tc, a_message_stays_if_its_letter_or_its_record_cannot_be_stored, 0, 3);
    return run_suite(suite);
}
