/*
 * test_level.c - when a leader raises the level of its group. Level 1 plays the new one: the group is set back to 0.
 */
#include "broker/pipeline/replica/level.h"

#define RIG_MODULES MODULE_send_handlers, MODULE_consume_handlers, MODULE_second
#include "broker/state/internal.h"
#include "tests/unit/broker/process/rig.h"

static void begin(void)
{
    rig_begin_at(LEVEL_FIRST);
    rig.members_level = 0;
    rig.f.state->level = 0;
    rig.proposed = 0;
}

static void look(void)
{
    level_look(&rig.f);
    rig_settle();
}

START_TEST(a_mixed_group_stays_at_the_old_level)
{
    rig.members_level = 0; /* one member knows no newer one, or has not been heard */
    look();
    ck_assert_uint_eq(rig.proposed, 0);
    rig.members_level = 1;
    look();
    ck_assert_uint_eq(rig.proposed, 1);
    ck_assert_uint_eq(state_level(rig.f.state), 1);
    look(); /* nothing more to do */
    ck_assert_uint_eq(rig.proposed, 1);
}
END_TEST

START_TEST(the_level_is_one_that_this_program_knows)
{
    rig.members_level = LEVEL_NEWEST + 7; /* all others are newer */
    look();
    ck_assert_uint_eq(state_level(rig.f.state), LEVEL_NEWEST);
}
END_TEST

START_TEST(only_a_leader_proposes_and_again_if_need_be)
{
    rig.members_level = 1;
    rig_role(false, OTHER);
    look();
    ck_assert_uint_eq(rig.proposed, 0);
    rig_role(true, SELF);
    rig.proposed = 0;
    level_look(&rig.f);
    rig_lose(ERR_LOST);
    ck_assert_uint_eq(state_level(rig.f.state), 0);
    look();
    ck_assert_uint_eq(state_level(rig.f.state), 1);
}
END_TEST

START_TEST(the_leader_says_how_many_outcomes_are_kept)
{
    rig.settings.outcomes_kept = 77;
    for (rig.members_level = LEVEL_REPEATS; rig.members_level <= LEVEL_MEMBERS; rig.members_level++) {
        ck_assert_uint_eq(state_outcomes_kept(rig.f.state), OUTCOMES_KEPT);
        for (int i = 0; i < 3; i++)
            look();
    }
    ck_assert_uint_eq(state_outcomes_kept(rig.f.state), 77);
    ck_assert_uint_eq(rig.proposed, 3); /* two levels, and this */
}
END_TEST

/* The front looks by itself, within a second or two. */
START_TEST(the_front_looks_regularly)
{
    rig.members_level = 1;
    rig_until(rig.pending_count > 0);
    rig_settle();
    ck_assert_uint_eq(state_level(rig.f.state), 1);
}
END_TEST

/* The request finds the level due, or already proposed. */
START_TEST(a_request_waits_for_a_level_that_all_members_know)
{
    rig.members_level = LEVEL_NEWEST;
    if (_i)
        level_look(&rig.f);
    rig_ask(1, QUERY_CONSUMER_OFFSET, "consumerGroup", "g", "topic", "%LMQ%a", "queueId", "0");
    rig_ask(2, SEND_MESSAGE, SEND_FIELDS("T", "0", "DELAY\0012\2"));
    ck_assert_uint_eq(rig.proposed, 1);
    rig_settle();
    ck_assert(rig_answered(1));
    rig_expect(2, RC_SUCCESS);
}
END_TEST

START_TEST(a_level_that_cannot_be_stored_holds_up_no_request)
{
    rig.members_level = LEVEL_NEWEST;
    rig_ask(1, GET_MAX_OFFSET, "topic", "TBW102", "queueId", "0");
    ck_assert(!rig_answered(1));
    rig_lose(ERR_BUSY);
    rig_until(rig_answered(1));
    rig_expect(1, RC_SUCCESS);
}
END_TEST

/* Programs of level 2 deliver messages later, but the first ones know nothing of transactions, and would stop. */
START_TEST(transactions_wait_for_the_last_member)
{
    static const char half[] = "TRAN_MSG\1true\2", later[] = "DELAY\0012\2";
    const struct {
        uint32_t level;
        const char *properties;
        int32_t code;
    } rows[] = {{1, half, RC_SERVICE_NOT_AVAILABLE},
                {1, later, RC_SERVICE_NOT_AVAILABLE},
                {2, half, RC_SERVICE_NOT_AVAILABLE},
                {2, later, RC_SUCCESS},
                {3, half, RC_SUCCESS}};
    for (int i = 0; i < 5; i++) {
        rig.members_level = rows[i].level;
        look();
        ck_assert_uint_eq(state_level(rig.f.state), rows[i].level);
        rig_ask(i, SEND_MESSAGE, SEND_FIELDS("T", "0", rows[i].properties));
        rig_settle();
        rig_expect(i, rows[i].code);
    }
}
END_TEST

static void set_members(void *impl, const struct dl_members *newest, const struct dl_members *committed)
{
    (void)impl, (void)newest, (void)committed;
}

/* A list of members in the log would stop an older program. */
START_TEST(changes_of_members_wait_for_the_last_member)
{
    rig.transport.set_members = set_members;
    for (rig.members_level = 1; rig.members_level <= LEVEL_MEMBERS; rig.members_level++) {
        look();
        rig_again(1);
        rig_ask(1, RAFT_MEMBERS, "remove", "n1");
        rig_expect(1, rig.members_level < LEVEL_MEMBERS ? RC_SYSTEM_BUSY : RC_SUCCESS);
    }
}
END_TEST

int main(void)
{
    Suite *s = suite_create("level");
    TCase *t = tcase_create("level");
    tcase_add_checked_fixture(t, begin, rig_end);
    tcase_add_test(t, a_mixed_group_stays_at_the_old_level);
    tcase_add_test(t, transactions_wait_for_the_last_member);
    tcase_add_test(t, the_level_is_one_that_this_program_knows);
    tcase_add_test(t, only_a_leader_proposes_and_again_if_need_be);
    tcase_add_test(t, the_leader_says_how_many_outcomes_are_kept);
    tcase_add_test(t, the_front_looks_regularly);
    tcase_add_loop_test(t, a_request_waits_for_a_level_that_all_members_know, 0, 2);
    tcase_add_test(t, a_level_that_cannot_be_stored_holds_up_no_request);
    tcase_add_test(t, changes_of_members_wait_for_the_last_member);
    suite_add_tcase(s, t);
    return rig_main(s);
}
