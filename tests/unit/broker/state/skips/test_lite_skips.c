/* test_lite_skips.c - LITE_SKIP stores one dead letter, and passes no other message of the lite topic. */
#include "broker/state/tables/dispositions.h"
#include "tests/unit/broker/state/light/light_rig.h"

#define MESSAGES 3u
#define LETTERS  DLQ_PREFIX "g"

/* The lite topic "a" has MESSAGES, whose offsets in the parent are higher by one. */
static void open_queue(void)
{
    open_at_level(LEVEL_OWED);
    EXPECT_OK(put_topic(LETTERS, 1, 1));
    fill("other", 1);
    fill("a", MESSAGES);
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 0));
}

static void pop(uint32_t count)
{
    struct light_progress p = progress("a", "g");
    auto take = PROTO(LiteTake, lite_take, .name = "a", .queue_id = queue("a")->id, .version = p.version,
                      .first = p.offset, .count = count);
    EXPECT_OK(APPLY(LITE_POP, LitePop, .group = "g", .topic_uid = PARENT, .invisible_ms = 500, .takes = &take,
                    .n_takes = 1));
}

static int32_t skip(uint64_t lite_offset)
{
    entry_carry(&e, CMD_LITE_SKIP,
                PROTO(MessageSkip, message_skip, .group = "g", .topic_uid = PARENT, .offset = lite_offset + 1,
                      .lite_topic = "a", .lite_offset = lite_offset),
                LETTERS, 0, "d");
    return apply();
}

/* After a restart, the group stands at this offset, and so many messages are skipped and have a letter. */
static void expect_group(uint64_t offset, uint64_t skipped)
{
    restart();
    const struct disposition_queue parent = {STR("g"), state_topic(rig.state, STR("P")), 0};
    ck_assert_uint_eq(progress("a", "g").offset, offset);
    ck_assert_uint_eq(end_of(LETTERS, 0), skipped);
    ck_assert_uint_eq(state_disposition_count(rig.state, &parent, DISPOSITION_SKIPPED, 1, MESSAGES + 1),
                      skipped);
}

START_TEST(a_delivered_message_is_skipped_once_and_its_neighbours_stay)
{
    pop(MESSAGES);
    EXPECT_OK(skip(1));
    expect_group(0, 1);
    EXPECT_UNCHANGED(skip(1), 0);
    EXPECT_OK(skip(0));
    expect_group(2, 2);
    EXPECT(!lite_delivery_at(progress("a", "g").lease, 2)->acked);
}
END_TEST

START_TEST(of_the_undelivered_messages_only_the_next_is_skipped)
{
    EXPECT_UNCHANGED(skip(1), RC_ILLEGAL_OPERATION);
    EXPECT_OK(skip(0));
    expect_group(1, 1);
    EXPECT_UNCHANGED(skip(0), 0);
}
END_TEST

START_TEST(a_message_that_the_group_has_passed_or_that_does_not_exist_is_not_skipped)
{
    fill("other", 1);
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, MESSAGES));
    EXPECT_UNCHANGED(skip(MESSAGES - 1), RC_ILLEGAL_OPERATION);
    EXPECT_UNCHANGED(skip(MESSAGES), RC_ILLEGAL_OPERATION);
    EXPECT_UNCHANGED(skip(MESSAGES + 1), RC_INVALID_PARAMETER);
}
END_TEST

START_TEST(a_message_stays_if_its_letter_cannot_be_stored)
{
    pop(1);
    EXPECT_OK(delete_topic(LETTERS));
    ck_assert_int_eq(skip(0), RC_TOPIC_NOT_EXIST);
    EXPECT_OK(put_topic(LETTERS, 1, 1));
    expect_group(0, 0);
    EXPECT(!lite_delivery_at(progress("a", "g").lease, 0)->acked);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lite skips");
    TCase *tc = add_case(suite, "lite skips", open_queue, teardown);
    tcase_add_test(tc, a_delivered_message_is_skipped_once_and_its_neighbours_stay);
    tcase_add_test(tc, of_the_undelivered_messages_only_the_next_is_skipped);
    tcase_add_test(tc, a_message_that_the_group_has_passed_or_that_does_not_exist_is_not_skipped);
    tcase_add_test(tc, a_message_stays_if_its_letter_cannot_be_stored);
    return run_suite(suite);
}
