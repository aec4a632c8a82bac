/*
 * test_locks.c - who may consume a queue in order, and until when.
 */
#include "broker/state/base/orderly.h"
#include "broker/state/tables/resizes.h"
#include "tests/unit/broker/state/checks.h"

static void unlock(const char *client, uint32_t queue_id)
{
    entry_locks(&e, "G", client, "T", queue_id, 1, 0);
    ck_assert_int_eq(apply(), 0);
}

START_TEST(a_queue_lock_has_one_owner_until_it_expires)
{
    put_topic("T", 1, 1);
    ck_assert(lock("G", "a", "T", 0, 1000));
    ck_assert(!lock("G", "b", "T", 0, 2000));
    ck_assert(lock("G", "a", "T", 0, 30000));
    ck_assert(!lock("G", "b", "T", 0, 90000)); /* exactly 60 s old: still held */
    ck_assert(lock("G", "b", "T", 0, 90001));

    unlock("a", 0); /* not its own any more */
    ck_assert(!lock("G", "a", "T", 0, 90002));
    unlock("b", 0);
    ck_assert(lock("G", "a", "T", 0, 90003));

    ck_assert(lock("H", "b", "T", 0, 90003));  /* each group has locks of its own */
    ck_assert(!lock("G", "a", "T", 1, 90003)); /* no such queue */
    entry_locks(&e, "G", "", "T", 0, 1, 90003);
    ck_assert_int_eq(apply(), 29);
}
END_TEST

/* Leaders change, and their clocks differ by 50 s. */
START_TEST(locks_follow_the_clock_of_the_state_and_not_that_of_a_leader)
{
    put_topic("T", 1, 1);
    ck_assert(lock("G", "a", "T", 0, 100000));
    ck_assert(lock("G", "a", "T", 0, 50000)); /* renewed through a leader that is behind */
    ck_assert_uint_eq(state_clock_ms(rig.state), 100000);
    ck_assert(!lock("G", "b", "T", 0, 160000)); /* 60 s after it was renewed */
    ck_assert(lock("G", "b", "T", 0, 160001));
    ck_assert(!lock("G", "a", "T", 0, 50000));
    restart();
    ck_assert_uint_eq(state_clock_ms(rig.state), 160001);
}
END_TEST

START_TEST(an_impossible_time_does_not_overflow)
{
    put_topic("T", 1, 1);
    ck_assert(lock("G", "a", "T", 0, UINT64_MAX));
    ck_assert(!lock("G", "b", "T", 0, 1));
    ck_assert(lock("G", "a", "T", 0, 1));
}
END_TEST

/* Of a list, any one may be held by another client, or not exist. */
START_TEST(a_lock_command_answers_queue_by_queue)
{
    put_topic("T", 200, 200);
    for (uint32_t held = 0; held < 200; held += 33) {
        ck_assert(lock("G", "a", "T", held, 1000));
        entry_locks(&e, "G", "b", "T", 0, 1024, 1000);
        const struct state_result *r = rig_apply(&rig, &e);
        ck_assert_int_eq(r->code, 0);
        for (uint32_t i = 0; i < 1024; i++)
            ck_assert_int_eq(r->mask[i / 64] >> i % 64 & 1, i < 200 && i != held);
        entry_locks(&e, "G", "b", "T", 0, 1024, 0);
        ck_assert_int_eq(apply(), 0);
        ck_assert_uint_eq(rig.state->lock_count, 1); /* the one that is not its own */
        unlock("a", held);
    }
    entry_locks(&e, "G", "b", "T", 0, 1025, 1000);
    ck_assert_int_eq(apply(), 29);
    ck_assert_uint_eq(rig.state->lock_count, 0);
}
END_TEST

START_TEST(a_released_lock_is_free_at_once_and_shows_that_order_matters)
{
    put_topic("T", 2, 2);
    raise_level(LEVEL_IDENTITY - 1 + _i);
    ck_assert(lock("G", "a", "T", 0, 1000));
    unlock("a", 0);
    restart();
    ck_assert(!state_locked(rig.state, STR("T"), STR("G")));
    ck_assert(!state_was_locked(rig.state, STR("T"), 0, STR("G"))); /* Its pulls wait for no older queue. */
    ck_assert_int_eq(state_was_ever_locked(rig.state, STR("T"), 0, STR("G")), _i);
    ck_assert_int_eq(topic_has_orderly_consumers(state_topic(rig.state, STR("T"))), _i);
    ck_assert(lock("G", "b", "T", 0, 1000));
    unlock("a", 0);
    ck_assert(!lock("G", "a", "T", 0, 1000));
}
END_TEST

START_TEST(deleting_a_group_drops_the_locks_that_it_no_longer_holds)
{
    put_topic("T", 3, 3);
    raise_level(LEVEL_IDENTITY - 1 + _i);
    ck_assert(lock("G", "a", "T", 0, 1000) && lock("H", "a", "T", 0, 1000));
    ck_assert(lock("G", "a", "T", 1, 100000) && lock("G", "a", "T", 2, 100000));
    unlock("a", 2);
    ck_assert_int_eq(delete_group("G", false), 0);
    restart();
    ck_assert_int_eq(state_was_ever_locked(rig.state, STR("T"), 0, STR("G")), !_i);
    ck_assert(!state_was_ever_locked(rig.state, STR("T"), 2, STR("G")));
    ck_assert(state_was_ever_locked(rig.state, STR("T"), 0, STR("H")));
    ck_assert(!lock("G", "b", "T", 1, 100000));
}
END_TEST

static uint32_t topics_to_visit()
{
    uint32_t count = 0;
    for (const struct topic_rec *t = rig.state->orderly_topics; t; t = t->orderly_next)
        count++;
    return count;
}

START_TEST(deleting_a_group_visits_only_topics_with_orderly_consumers)
{
    static const char *const topics[] = {"T", "unlocked", "gone", "other"};
    for (size_t i = 0; i < sizeof topics / sizeof topics[0]; i++)
        put_topic(topics[i], 2, 2);
    raise_level(LEVEL_IDENTITY);
    ck_assert(lock("G", "a", "T", 0, 1000) && lock("G", "a", "T", 1, 1000) &&
              lock("G", "a", "gone", 0, 1000));
    ck_assert(lock("H", "a", "other", 0, 100000));
    if (_i)
        restart();
    ck_assert_uint_eq(topics_to_visit(), 3);
    ck_assert_int_eq(delete_topic("gone"), 0);
    ck_assert_uint_eq(topics_to_visit(), 2);
    ck_assert_int_eq(delete_group("G", false), 0);
    ck_assert(!topic_has_orderly_consumers(state_topic(rig.state, STR("T"))));
    ck_assert_int_eq(delete_group("G", false), 0);
    ck_assert_uint_eq(topics_to_visit(), 1);
    ck_assert(lock("G", "a", "T", 0, 100000));
    ck_assert_uint_eq(topics_to_visit(), 2);
}
END_TEST

static uint32_t lock_many(const char *group, uint32_t from, uint32_t count, uint64_t now_ms)
{
    entry_locks(&e, group, "c", "wide", from, count, now_ms);
    const struct state_result *r = rig_apply(&rig, &e);
    ck_assert_int_eq(r->code, 0);
    uint32_t locked = 0;
    for (uint32_t i = 0; i < count; i++)
        locked += r->mask[i / 64] >> i % 64 & 1;
    return locked;
}

/* The limit holds while the locks do; what has expired makes room, the same after a restart. */
START_TEST(expired_locks_make_room)
{
    struct limits few = *rig.state->limits;
    few.locks = 1500;
    rig.state->limits = &few;
    put_topic("wide", 2000, 2000);
    ck_assert_uint_eq(lock_many("g", 0, 1000, 1000), 1000);
    ck_assert_uint_eq(lock_many("g", 1000, 1000, 1000), 500);
    ck_assert_uint_eq(lock_many("late", 0, 1, 60999), 0);
    ck_assert_uint_eq(lock_many("g", 0, 1, 60999), 1); /* renewed: it stays */
    ck_assert_uint_eq(lock_many("late", 0, 1, 69999), 0);
    rig_flush(&rig);
    uint64_t digest = 0;
    for (int restarted = 0; restarted < 2; restarted++) {
        if (restarted) {
            rig_crash(&rig);
            rig_open(&rig, memory_checkpoint_door(store), 4);
            rig.state->limits = &few;
        }
        ck_assert_uint_eq(rig.state->lock_count, 1500);
        ck_assert_uint_eq(lock_many("late", 0, 1, 70000), 1);
        ck_assert_uint_eq(rig.state->lock_count, 2); /* with the one that was renewed */
        ck_assert(!restarted || state_digest(rig.state) == digest);
        digest = state_digest(rig.state);
    }
}
END_TEST

START_TEST(released_locks_make_room_at_once)
{
    raise_level(LEVEL_IDENTITY);
    struct limits few = *rig.state->limits;
    few.locks = 100;
    rig.state->limits = &few;
    put_topic("wide", 100, 100);
    ck_assert_uint_eq(lock_many("g", 0, 100, 10000), 100);
    (void)lock_many("g", 0, 100, 0);
    ck_assert_uint_eq(rig.state->lock_count, 50);
    ck_assert_uint_eq(lock_many("next", 0, 100, 10000), 100);
}
END_TEST

/* A lock that ends with the clock's present millisecond is still held. */
START_TEST(a_lock_makes_room_only_when_it_has_expired)
{
    struct limits few = *rig.state->limits;
    few.locks = 1;
    rig.state->limits = &few;
    put_topic("T", 1, 1);
    ck_assert(lock("G", "a", "T", 0, 10000)); /* until 70000 */
    ck_assert(!lock("H", "b", "T", 0, 70000));
    ck_assert(lock("H", "b", "T", 0, 80000));
}
END_TEST

/* What does not exist any more does not keep what stands behind it in the list. */
START_TEST(a_lock_that_was_taken_after_a_sweep_is_swept_in_its_turn)
{
    struct limits few = *rig.state->limits;
    few.locks = 1;
    rig.state->limits = &few;
    put_topic("T", 1, 1);
    ck_assert(lock("G", "a", "T", 0, 10000));
    ck_assert(lock("H", "a", "T", 0, 80000));
    ck_assert(lock("I", "a", "T", 0, 150000));
}
END_TEST

START_TEST(any_queue_of_an_unlock_may_be_gone)
{
    put_topic("T", 3, 3);
    for (uint32_t gone = 0; gone < 3; gone++) {
        Ledgermq__Command__QueueRef refs[3], *list[3];
        Ledgermq__Command__QueuesUnlock m = LEDGERMQ__COMMAND__QUEUES_UNLOCK__INIT;
        for (uint32_t i = 0; i < 3; i++) {
            refs[i] = (Ledgermq__Command__QueueRef)LEDGERMQ__COMMAND__QUEUE_REF__INIT;
            refs[i].topic = i == gone ? "gone" : "T";
            refs[i].queue_id = i;
            list[i] = &refs[i];
            ck_assert(lock("G", "a", "T", i, 1000));
        }
        m.group = "G";
        m.client_id = "a";
        m.queues = list;
        m.n_queues = 3;
        entry_pack(&e, CMD_QUEUES_UNLOCK, &m);
        ck_assert_int_eq(apply(), 0);
        for (uint32_t i = 0; i < 3; i++)
            ck_assert_int_eq(lock("G", "b", "T", i, 1000), i != gone);
        unlock("a", gone);
        for (uint32_t i = 0; i < 3; i++)
            unlock("b", i);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("locks");
    TCase *tc = add_case(suite, "locks", setup, teardown);
    tcase_add_test(tc, a_queue_lock_has_one_owner_until_it_expires);
    tcase_add_test(tc, locks_follow_the_clock_of_the_state_and_not_that_of_a_leader);
    tcase_add_test(tc, an_impossible_time_does_not_overflow);
    tcase_add_test(tc, a_lock_command_answers_queue_by_queue);
    tcase_add_test(tc, expired_locks_make_room);
    tcase_add_test(tc, a_lock_makes_room_only_when_it_has_expired);
    tcase_add_test(tc, a_lock_that_was_taken_after_a_sweep_is_swept_in_its_turn);
    tcase_add_loop_test(tc, a_released_lock_is_free_at_once_and_shows_that_order_matters, 0, 2);
    tcase_add_loop_test(tc, deleting_a_group_drops_the_locks_that_it_no_longer_holds, 0, 2);
    tcase_add_loop_test(tc, deleting_a_group_visits_only_topics_with_orderly_consumers, 0, 2);
    tcase_add_test(tc, released_locks_make_room_at_once);
    tcase_add_test(tc, any_queue_of_an_unlock_may_be_gone);
    return run_suite(suite);
}
