/* test_lite_leases.c - how a group moves through a light queue: pops, acknowledgements, commits and resets. */
#include "broker/state/base/attempt_id.h"
#include "tests/unit/broker/state/light/light_rig.h"

#define MESSAGES     40u
#define INVISIBLE_MS 500u
#define ATTEMPT      UINT64_C(0x100)
#define OTHER        UINT64_C(0x200)

typedef Ledgermq__Command__LiteTake take_command;
typedef Ledgermq__Command__LiteAck ack_command;

/* The lite topic "a" has MESSAGES. */
static void open_queue(void)
{
    open_parent();
    fill("a", MESSAGES);
}

/* Returns the take that a leader would propose for the group "g". */
static take_command take_of(char *name, uint32_t count)
{
    struct light_progress p = progress(name, "g");
    return *PROTO(LiteTake, lite_take, .name = name, .queue_id = queue(name)->id, .version = p.version,
                  .first = p.offset, .count = count);
}

static int32_t pop_takes(take_command *takes, size_t count, uint64_t attempt_id)
{
    take_command *list[LITE_POP_MAX + 1];
    for (size_t i = 0; i < count; i++)
        list[i] = &takes[i];
    return APPLY(LITE_POP, LitePop, .group = "g", .topic_uid = PARENT, .invisible_ms = INVISIBLE_MS,
                 .takes = list, .n_takes = count, .attempt_id = attempt_id);
}

static uint64_t granted(void)
{
    return rig.state->result.mask[0];
}

static void pop(uint32_t count, uint64_t attempt_id)
{
    take_command take = take_of("a", count);
    EXPECT(pop_takes(&take, 1, attempt_id) == 0 && granted() == 1);
}

static struct lite_delivery *delivery(uint64_t offset)
{
    return lite_delivery_at(progress("a", "g").lease, offset);
}

/* Without a pop time, the command gets that of the current delivery. */
static ack_command handle_of(ack_command ack)
{
    ack.base.descriptor = COMMAND(lite_ack);
    ack.group = "g";
    ack.topic_uid = PARENT;
    ack.name = "a";
    if (ack.pop_ms == 0 && delivery(ack.offset))
        ack.pop_ms = delivery(ack.offset)->pop_ms;
    return ack;
}

static int32_t answer(ack_command ack)
{
    ack = handle_of(ack);
    return apply_command(CMD_LITE_ACK, &ack);
}

#define ANSWER(what, ...) answer((ack_command){.action = LITE_##what, .offset = __VA_ARGS__})

static uint32_t lost_count(uint64_t attempt_id)
{
    struct light_progress p = progress("a", "g");
    return lite_lost_count(&p, attempt_id);
}

static uint64_t blocked_until(uint64_t now_ms)
{
    struct light_progress p = progress("a", "g");
    return lite_blocked_until(&p, now_ms);
}

/* ---- pops ---- */

START_TEST(a_pop_leases_the_next_messages)
{
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 5));
    watch();
    pop(2, 0);
    EXPECT_EVENTS("a/g ");
    for (int restarts = 0; restarts < 2; restarts++, restart()) {
        struct light_progress p = progress("a", "g");
        EXPECT(p.offset == 5 && p.is_stored && p.version == rig.index && !delivery(4) && !delivery(7));
        for (const struct lite_delivery *d = delivery(5); d <= delivery(6); d++)
            EXPECT(d->pop_ms == CLOCK_MS && d->invisible_ms == INVISIBLE_MS && d->attempts == 1 &&
                   !d->acked && !d->suspended && !d->unanswered && !d->is_left_behind);
        EXPECT(counts().cursors == 1 && counts().leases == 1 && !progress("a", "h").is_stored);
    }
}
END_TEST

static uint64_t acked_from(void)
{
    restart();
    return progress("a", "g").acked_from;
}

START_TEST(only_acknowledgements_since_the_upgrade_and_the_last_seek_are_proven)
{
    pop(1, 0);
    EXPECT(ANSWER(ACK, 0) == 0 && acked_from() == 1);
    raise_level(LEVEL_OWED);
    pop(2, ATTEMPT);
    EXPECT(acked_from() == 1 && ANSWER(ACK, 1) == 0 && ANSWER(ACK, 2) == 0 && acked_from() == 1);
    EXPECT(seek("a", "g", LIGHT_AT_OFFSET, 7) == 0 && acked_from() == 7);
    pop(1, 0);
    EXPECT(ANSWER(ACK, 7) == 0 && acked_from() == 7);
    EXPECT(seek("", "g", LIGHT_AT_TIME, UINT64_MAX) == 0 && acked_from() == MESSAGES);
    fill("a", 1);
    pop(1, 0);
    EXPECT(ANSWER(ACK, MESSAGES) == 0 && acked_from() == MESSAGES);
}
END_TEST

START_TEST(a_take_is_void_unless_the_progress_is_as_the_leader_saw_it)
{
    fill("short", 3);
    EXPECT_OK(seek("short", "g", LIGHT_AT_OFFSET, 1));
    take_command takes[] = {take_of("a", 1),    take_of("a", 1), take_of("a", 1),
                            take_of("a", 1),    take_of("a", 0), take_of("a", LITE_POP_MAX + 1),
                            take_of("short", 3)};
    takes[0].name = "absent";
    takes[1].queue_id++;
    takes[2].version++;
    takes[3].first++;
    EXPECT_UNCHANGED(pop_takes(takes, COUNT(takes), 0), 0);
    ck_assert_uint_eq(granted(), 0);
    takes[5].count--;
    takes[6].count--;
    EXPECT_CHANGED(pop_takes(takes, COUNT(takes), 0));
    ck_assert_uint_eq(granted(), 3 << 5);
    restart();
    EXPECT_UNCHANGED(pop_takes(takes, COUNT(takes), 0), 0);
}
END_TEST

START_TEST(a_pop_has_a_limited_number_of_takes)
{
    take_command takes[LITE_POP_MAX + 1];
    for (uint32_t i = 0; i < COUNT(takes); i++) {
        fill(numbered(i), 1);
        takes[i] = take_of(queue(numbered(i))->name, 1);
    }
    EXPECT_OK(pop_takes(takes, COUNT(takes), 0));
    EXPECT(granted() == (UINT64_C(1) << LITE_POP_MAX) - 1 && counts().leases == LITE_POP_MAX);
}
END_TEST

START_TEST(a_redelivery_counts_an_attempt_and_gets_a_new_handle)
{
    pop(4, 0);
    EXPECT_OK(ANSWER(ACK, 0));
    EXPECT_OK(ANSWER(ACK, 2));
    pop(4, 0);
    EXPECT(delivery(1)->attempts == 2 && delivery(3)->attempts == 2 && delivery(4)->attempts == 1 &&
           !delivery(5));
    EXPECT(delivery(2)->acked && delivery(1)->pop_ms == CLOCK_MS + 1 && delivery(4)->pop_ms == CLOCK_MS + 1);
    EXPECT_UNCHANGED(ANSWER(ACK, 1, .pop_ms = CLOCK_MS), RC_NO_MESSAGE);
    ck_assert_uint_eq(counts().leases, 1);
}
END_TEST

START_TEST(a_shorter_pop_leaves_the_rest_behind)
{
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 5));
    pop(3, 0);
    pop(1, 0);
    for (int restarts = 0; restarts < 2; restarts++, restart()) {
        EXPECT(!delivery(5)->is_left_behind && delivery(6)->is_left_behind && delivery(7)->is_left_behind);
        EXPECT(delivery(6)->pop_ms == CLOCK_MS && delivery(6)->attempts == 1 && !delivery(8));
    }
    pop(3, 0);
    EXPECT_OK(ANSWER(CHANGE, 6));
    EXPECT_OK(ANSWER(ACK, 6));
    restart();
    EXPECT(!delivery(7)->is_left_behind);
}
END_TEST

/* ---- acknowledgements and changes ---- */

START_TEST(the_offset_follows_the_first_open_message)
{
    pop(3, 0);
    EXPECT_CHANGED(ANSWER(ACK, 1));
    restart();
    EXPECT(progress("a", "g").offset == 0 && delivery(1)->acked);
    EXPECT_UNCHANGED(ANSWER(ACK, 1), 0);
    EXPECT_UNCHANGED(ANSWER(RENEW, 1), RC_NO_MESSAGE);
    EXPECT_UNCHANGED(ANSWER(ACK, 3, .pop_ms = CLOCK_MS), RC_NO_MESSAGE);
    EXPECT_OK(ANSWER(ACK, 0));
    EXPECT(progress("a", "g").offset == 2 && counts().leases == 1);
    EXPECT_OK(ANSWER(ACK, 2));
    EXPECT(progress("a", "g").offset == 3 && !progress("a", "g").lease && counts().leases == 0);
    restart();
    EXPECT_UNCHANGED(ANSWER(ACK, 2, .pop_ms = CLOCK_MS), 0);
    EXPECT_UNCHANGED(ANSWER(CHANGE, 2, .pop_ms = CLOCK_MS), RC_NO_MESSAGE);
}
END_TEST

START_TEST(a_change_replaces_the_handle_and_a_renewal_keeps_it)
{
    pop(1, 0);
    take_command seen = take_of("a", 1);
    EXPECT_OK(ANSWER(RENEW, 0, .invisible_ms = 7));
    EXPECT(delivery(0)->pop_ms == CLOCK_MS && delivery(0)->invisible_ms == 7);
    EXPECT_UNCHANGED(pop_takes(&seen, 1, 0), 0);
    EXPECT_OK(ANSWER(CHANGE, 0, .invisible_ms = 8));
    EXPECT(delivery(0)->pop_ms == CLOCK_MS + 1 && delivery(0)->invisible_ms == 8 && !delivery(0)->acked);
    EXPECT_OK(ANSWER(CHANGE, 0, .now_ms = 9000));
    EXPECT(delivery(0)->pop_ms == 9000 && delivery(0)->attempts == 1);
}
END_TEST

/* A stall is measured from that time. A restart forgets it, and the handle's time then stands in. */
START_TEST(a_new_handle_keeps_the_time_of_the_first_delivery)
{
    pop(1, 0);
    if (_i == 1)
        restart();
    EXPECT_OK(ANSWER(CHANGE, 0, .now_ms = 9000));
    ck_assert_uint_eq(lite_first_ms(delivery(0)), CLOCK_MS);
    pop(1, 0);
    ck_assert_uint_eq(lite_first_ms(delivery(0)), CLOCK_MS);
}
END_TEST

START_TEST(a_suspension_spares_one_attempt)
{
    pop(2, 0);
    EXPECT_OK(ANSWER(CHANGE, 1, .suspends = true));
    EXPECT_OK(ANSWER(RENEW, 1));
    restart();
    pop(2, 0);
    EXPECT(delivery(0)->attempts == 2 && delivery(1)->attempts == 1);
    pop(2, 0);
    EXPECT(delivery(1)->attempts == 2);
}
END_TEST

START_TEST(an_invisible_time_begins_when_it_is_first_seen)
{
    ck_assert_uint_eq(blocked_until(1000), 0);
    pop(2, 0);
    ck_assert_uint_eq(blocked_until(1000), 1000 + INVISIBLE_MS);
    ck_assert_uint_eq(blocked_until(999 + INVISIBLE_MS), 1000 + INVISIBLE_MS);
    ck_assert_uint_eq(blocked_until(1000 + INVISIBLE_MS), 0);
    EXPECT_OK(ANSWER(RENEW, 0, .invisible_ms = 10));
    EXPECT_OK(ANSWER(RENEW, 1, .invisible_ms = 70));
    ck_assert_uint_eq(blocked_until(2000), 2070);
    EXPECT_OK(ANSWER(ACK, 1));
    ck_assert_uint_eq(blocked_until(2001), 2010);
    restart();
    ck_assert_uint_eq(blocked_until(5), 15);
}
END_TEST

static int32_t dead_letter(uint64_t pop_ms)
{
    ack_command ack = handle_of((ack_command){.pop_ms = pop_ms});
    entry_carry(&e, CMD_LITE_ACK, &ack, "%DLQ%g", 0, "d");
    return apply();
}

START_TEST(a_dead_letter_is_stored_exactly_when_its_message_is_acknowledged)
{
    pop(1, 0);
    EXPECT_UNCHANGED(dead_letter(CLOCK_MS), RC_TOPIC_NOT_EXIST);
    EXPECT_OK(put_topic("%DLQ%g", 1, 1));
    EXPECT_UNCHANGED(dead_letter(CLOCK_MS + 1), RC_NO_MESSAGE);
    EXPECT_OK(dead_letter(CLOCK_MS));
    EXPECT_UNCHANGED(dead_letter(CLOCK_MS), 0);
    EXPECT(end_of("%DLQ%g", 0) == 1 && progress("a", "g").offset == 1);
}
END_TEST

/* ---- lost responses ---- */

START_TEST(a_lost_pop_is_repeated_a_few_times_without_an_attempt)
{
    for (uint32_t i = 0; i <= ATTEMPT_REPEATS_MAX; i++) {
        pop(2, ATTEMPT);
        restart();
        EXPECT(delivery(1)->attempts == 1 && lost_count(ATTEMPT) == 2 && lost_count(OTHER) == 0);
    }
    pop(2, ATTEMPT);
    ck_assert_uint_eq(delivery(1)->attempts, 2);
    pop(2, OTHER);
    EXPECT(delivery(1)->attempts == 3 && lost_count(ATTEMPT) == 0 && lost_count(0) == 0);
}
END_TEST

START_TEST(an_answered_delivery_was_not_lost)
{
    ck_assert_uint_eq(lost_count(ATTEMPT), 0);
    pop(5, ATTEMPT);
    EXPECT_OK(ANSWER(RENEW, 4));
    EXPECT_OK(ANSWER(ACK, 0));
    ck_assert_uint_eq(lost_count(ATTEMPT), 4);
    EXPECT_OK(ANSWER(ACK, 4));
    EXPECT_OK(ANSWER(CHANGE, 3));
    ck_assert_uint_eq(lost_count(ATTEMPT), 2);
    pop(3, ATTEMPT);
    EXPECT(delivery(2)->attempts == 1 && delivery(3)->attempts == 2 && delivery(4)->acked);
}
END_TEST

START_TEST(a_shorter_repetition_releases_only_the_lost_rest)
{
    pop(3, ATTEMPT);
    EXPECT_OK(ANSWER(CHANGE, 2, .invisible_ms = 9));
    pop(1, ATTEMPT);
    EXPECT(delivery(1)->invisible_ms == 0 && delivery(1)->pop_ms == delivery(0)->pop_ms);
    EXPECT(delivery(2)->invisible_ms == 9 && lost_count(ATTEMPT) == 1);
    pop(3, OTHER);
    EXPECT(delivery(0)->attempts == 2 && delivery(1)->attempts == 1 && delivery(2)->attempts == 2);
    pop(1, ATTEMPT); /* It is no repetition of the last pop. */
    EXPECT(delivery(1)->invisible_ms == INVISIBLE_MS && lost_count(ATTEMPT) == 1);
}
END_TEST

START_TEST(an_older_level_ignores_attempt_ids)
{
    teardown();
    open_at_level(LEVEL_READERS - 1);
    fill("a", 1);
    pop(1, ATTEMPT);
    pop(1, ATTEMPT);
    EXPECT(delivery(0)->attempts == 2 && lost_count(ATTEMPT) == 0);
}
END_TEST

/* ---- offsets ---- */

START_TEST(a_seek_stays_within_the_queue_and_ends_the_lease)
{
    const struct {
        enum light_origin origin;
        uint64_t value, offset;
    } seeks[] = {
        {LIGHT_REWIND, 3, MESSAGES - 3}, /* Without an offset, it counts from the end. */
        {LIGHT_AT_OFFSET, MESSAGES + 1, MESSAGES},
        {LIGHT_AT_TIME, 130, 3},
        {LIGHT_AT_OFFSET, 7, 7},
        {LIGHT_STAY, 1, 7},
        {LIGHT_REWIND, 2, 5},
        {LIGHT_REWIND, 6, 0},
    };
    for (size_t i = 0; i < COUNT(seeks); i++) {
        EXPECT_OK(seek("a", "g", seeks[i].origin, seeks[i].value));
        restart();
        ck_assert_uint_eq(progress("a", "g").offset, seeks[i].offset);
    }
    pop(1, 0);
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 0));
    EXPECT(!delivery(0) && counts().leases == 0);
    forget_before(light_row_at(queue("a"), 9).position);
    ck_assert_uint_eq(progress("a", "g").offset, 9);
}
END_TEST

static int32_t commit_to(char *name, uint64_t queue_id)
{
    return APPLY(LIGHT_OFFSET, LightOffset, .group = "g", .topic_uid = PARENT, .name = name,
                 .queue_id = queue_id,
                 .seek = PROTO(LightSeek, light_seek, .origin = LIGHT_AT_OFFSET, .value = 4));
}

START_TEST(a_commit_for_another_queue_of_that_name_is_void)
{
    EXPECT_CHANGED(commit_to("a", queue("a")->id));
    ck_assert_uint_eq(progress("a", "g").offset, 4);
    EXPECT_UNCHANGED(commit_to("a", queue("a")->id + 1), 0);
    EXPECT_UNCHANGED(commit_to("absent", queue("a")->id), 0);
    EXPECT_UNCHANGED(APPLY(LIGHT_OFFSET, LightOffset, .group = "g", .topic_uid = PARENT, .name = "a"), 0);
}
END_TEST

START_TEST(a_reset_of_all_lite_topics_voids_older_offsets)
{
    pop(1, 0);
    EXPECT_OK(seek("a", "h", LIGHT_AT_OFFSET, 9));
    EXPECT_UNCHANGED(seek("", "g", LIGHT_AT_OFFSET, 0), RC_INVALID_PARAMETER);
    EXPECT_UNCHANGED(APPLY(LIGHT_OFFSET, LightOffset, .group = "g", .topic_uid = PARENT),
                     RC_INVALID_PARAMETER);
    watch();
    EXPECT_CHANGED(seek("", "g", LIGHT_AT_TIME, 130));
    EXPECT_EVENTS("/g ");
    restart();
    struct light_progress p = progress("a", "g");
    EXPECT(p.offset == 3 && p.version == rig.index && !p.is_stored && !p.lease &&
           progress("a", "h").offset == 9);
    EXPECT_OK(sweep("a", 0));
    EXPECT(counts().cursors == 1 && counts().leases == 0);
    pop(1, 0);
    EXPECT(delivery(3) && !light_needs_sweep(rig.state, queue("a"), 0));
}
END_TEST

START_TEST(a_reset_to_the_future_skips_no_later_message)
{
    EXPECT_OK(seek("", "g", LIGHT_AT_TIME, 1000000));
    fill("a", 2);
    fill("later", 2);
    restart();
    EXPECT(progress("a", "g").offset == MESSAGES && progress("later", "g").offset == 0);
}
END_TEST

static void note_group(void *arg, const struct light_group *g)
{
    (void)arg;
    NOTE_EVENT("%s ", g->name);
}

START_TEST(a_queue_is_being_read_while_a_group_has_begun_and_not_finished)
{
    EXPECT(!light_is_being_read(rig.state, queue("a")));
    EXPECT_OK(seek("a", "h", LIGHT_AT_OFFSET, MESSAGES - 1));
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, MESSAGES));
    EXPECT(light_is_being_read(rig.state, queue("a")));
    EXPECT_OK(delete_group("h", true));
    EXPECT(!light_is_being_read(rig.state, queue("a")));
    watch();
    light_visit_groups(rig.state, queue("a"), note_group, NULL);
    EXPECT_EVENTS("g ");
}
END_TEST

/* ---- refusals ---- */

START_TEST(the_group_and_the_parent_must_exist)
{
    take_command take = take_of("a", 1);
    EXPECT_UNCHANGED(seek("a", "absent", LIGHT_AT_OFFSET, 1), RC_SUBSCRIPTION_GROUP_NOT_EXIST);
    EXPECT_UNCHANGED(seek("a", name_of_length(GROUP_NAME_MAX + 1), LIGHT_STAY, 0),
                     RC_SUBSCRIPTION_GROUP_NOT_EXIST);
    char *longest = name_of_length(GROUP_NAME_MAX);
    EXPECT_OK(put_group(longest));
    EXPECT_OK(seek("a", longest, LIGHT_AT_OFFSET, 1));
    restart();
    ck_assert_uint_eq(progress("a", longest).offset, 1);
    EXPECT_OK(delete_topic("P"));
    EXPECT_UNCHANGED(pop_takes(&take, 1, 0), RC_TOPIC_NOT_EXIST);
}
END_TEST

START_TEST(a_full_table_of_offsets_still_changes_its_own)
{
    rig.state->light.counts.cursors = LIGHT_CURSORS_MAX - 1;
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 1));
    fill("b", 1);
    take_command take = take_of("b", 1);
    EXPECT_UNCHANGED(pop_takes(&take, 1, 0), RC_LMQ_QUOTA_EXCEEDED);
    ck_assert_uint_eq(granted(), 0);
    pop(1, 0);
}
END_TEST

START_TEST(a_full_table_of_groups_still_serves_its_own)
{
    for (uint32_t i = 1; i < LIGHT_GROUPS_MAX; i++)
        light_group_add(rig.state, UINT64_MAX - i, PARENT + i, STR("g"));
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 1));
    ck_assert_int_eq(seek("a", "h", LIGHT_AT_OFFSET, 1), RC_LMQ_QUOTA_EXCEEDED);
    EXPECT_OK(seek("a", "g", LIGHT_AT_OFFSET, 2));
}
END_TEST

START_TEST(an_impossible_offset_or_lease_is_damage)
{
    const size_t head = 24, each = 18;
    pop(2, 0);
    struct record r = last_record(LIGHT_LETTER);
    EXPECT_SOUND(with_field(r, 0, 8, MESSAGES));
    EXPECT_DAMAGED(with_field(r, 0, 8, MESSAGES + 1));
    EXPECT_SOUND(with_field(r, 16, 8, MESSAGES - 2));
    EXPECT_DAMAGED(with_field(r, 16, 8, MESSAGES - 1));
    EXPECT_SOUND(with_length(r, head + LITE_POP_MAX * each));
    EXPECT_DAMAGED(with_length(r, head + (LITE_POP_MAX + 1) * each));
    EXPECT_DAMAGED(with_length(r, r.len + 1));
    EXPECT_DAMAGED(with_length(r, head + 8)); /* an attempt id without deliveries */
    EXPECT_DAMAGED(with_length(r, 8));
    EXPECT_DAMAGED(with_key(r, light_key(queue("a")->id - 1, RECORD_CURSOR, 1)));
    EXPECT_DAMAGED(with_key(r, light_key(queue("a")->id + 1, RECORD_CURSOR, 1)));
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("lite leases");
    TCase *tc = add_case(suite, "lite leases", open_queue, teardown);
    tcase_add_test(tc, a_pop_leases_the_next_messages);
    tcase_add_test(tc, only_acknowledgements_since_the_upgrade_and_the_last_seek_are_proven);
    tcase_add_test(tc, a_take_is_void_unless_the_progress_is_as_the_leader_saw_it);
    tcase_add_test(tc, a_pop_has_a_limited_number_of_takes);
    tcase_add_test(tc, a_redelivery_counts_an_attempt_and_gets_a_new_handle);
    tcase_add_test(tc, a_shorter_pop_leaves_the_rest_behind);
    tcase_add_test(tc, the_offset_follows_the_first_open_message);
    tcase_add_test(tc, a_change_replaces_the_handle_and_a_renewal_keeps_it);
    tcase_add_loop_test(tc, a_new_handle_keeps_the_time_of_the_first_delivery, 0, 2);
    tcase_add_test(tc, a_suspension_spares_one_attempt);
    tcase_add_test(tc, an_invisible_time_begins_when_it_is_first_seen);
    tcase_add_test(tc, a_dead_letter_is_stored_exactly_when_its_message_is_acknowledged);
    tcase_add_test(tc, a_lost_pop_is_repeated_a_few_times_without_an_attempt);
    tcase_add_test(tc, an_answered_delivery_was_not_lost);
    tcase_add_test(tc, a_shorter_repetition_releases_only_the_lost_rest);
    tcase_add_test(tc, an_older_level_ignores_attempt_ids);
    tcase_add_test(tc, a_seek_stays_within_the_queue_and_ends_the_lease);
    tcase_add_test(tc, a_commit_for_another_queue_of_that_name_is_void);
    tcase_add_test(tc, a_reset_of_all_lite_topics_voids_older_offsets);
    tcase_add_test(tc, a_reset_to_the_future_skips_no_later_message);
    tcase_add_test(tc, a_queue_is_being_read_while_a_group_has_begun_and_not_finished);
    tcase_add_test(tc, the_group_and_the_parent_must_exist);
    tcase_add_test(tc, a_full_table_of_offsets_still_changes_its_own);
    tcase_add_test(tc, a_full_table_of_groups_still_serves_its_own);
    tcase_add_test(tc, an_impossible_offset_or_lease_is_damage);
    return run_suite(suite);
}
