/*
 * test_needed.c - which part of the log the state still needs, while messages come, are moved, and go; and that a moved
 * message is still known by its old position.
 */
#include "common/base/rng.h"
#include "tests/lib/chance.h"
#include "tests/unit/broker/state/commands.h"

#define WAITS "Waits"
#define FAR   1000000u /* the next entry lies in another stretch */

static void begin_at(uint32_t level)
{
    setup();
    rig.position = UINT64_C(5000000000);
    entry_level(&e, level);
    ck_assert_int_eq(apply(), 0);
    put_topic(WAITS, 1, 1);
    put_topic("T", 1, 1);
}

static void begin(void)
{
    begin_at(LEVEL_REPEATS);
}

static void begin_before(void)
{
    begin_at(LEVEL_AGENDA);
}

/* A new message that waits for its time, or for a decision, far behind the last one. */
static struct due put(uint64_t due_ms, bool half)
{
    Ledgermq__Command__MessageLater later = LEDGERMQ__COMMAND__MESSAGE_LATER__INIT;
    later.due_ms = due_ms;
    if (half)
        entry_half_put(&e, "g", due_ms, WAITS);
    else
        entry_carry(&e, CMD_MESSAGE_LATER, &later, WAITS, 0, "x");
    rig.position += FAR;
    uint32_t at = entry_messages_at(&e);
    struct due d = {due_ms, rig.position + at, e.len - at, half, 0, 0};
    ck_assert_int_eq(apply(), 0);
    return d;
}

/* Store two messages once more; the first one's new place. */
static uint64_t move(const struct due *a, const struct due *b, uint64_t before)
{
    Ledgermq__Command__DueRef refs[2], *list[2] = {&refs[0], &refs[1]};
    Ledgermq__Command__MessagesMove cmd = LEDGERMQ__COMMAND__MESSAGES_MOVE__INIT;
    for (int i = 0; i < 2; i++) {
        ledgermq__command__due_ref__init(&refs[i]);
        refs[i].due_ms = i ? b->due_ms : a->due_ms;
        refs[i].position = i ? b->position : a->position;
    }
    cmd.rows = list;
    cmd.n_rows = 2;
    cmd.before = before;
    entry_carry(&e, CMD_MESSAGES_MOVE, &cmd, WAITS, 0, "xx");
    rig.position += FAR;
    uint64_t at = rig.position + entry_messages_at(&e);
    ck_assert_int_eq(apply(), 0);
    return at;
}

static int32_t take(const struct due *d)
{
    if (d->half)
        entry_half_end(&e, d->position, state_half(rig.state, d->position)->queue_offset, HALF_COMMITTED, "T",
                       0, 0);
    else
        entry_recall(&e, d->due_ms, d->position);
    return apply();
}

/* Exact up to one stretch: 64 KiB. */
static void check_needed_from(uint64_t position)
{
    uint64_t from = state_needed_from(rig.state);
    ck_assert_msg(from <= position && position - from < 65536, "%llu, not %llu", (unsigned long long)from,
                  (unsigned long long)position);
}

START_TEST(a_moved_message_keeps_its_name)
{
    check_needed_from(state_place(rig.state).end);
    struct due timer = put(900, false), half = put(800, true), last = put(700, true);
    check_needed_from(timer.position);
    uint64_t at = move(&timer, &half, last.position);
    check_needed_from(last.position);
    for (int round = 0; round < 2; round++) {
        ck_assert_uint_eq(state_lies_at(rig.state, timer.position), at);
        ck_assert_uint_eq(state_lies_at(rig.state, half.position), at + timer.size);
        ck_assert_uint_eq(state_lies_at(rig.state, last.position), last.position);
        restart();
    }
    ck_assert_int_eq(take(&last), 0);
    check_needed_from(at);
    ck_assert_int_eq(take(&timer), 0);
    check_needed_from(at);
    ck_assert_int_eq(take(&half), 0);
    ck_assert_uint_eq(end_of("T", 0), 2);
    check_needed_from(state_place(rig.state).end);
    restart();
    size_t len;
    ck_assert_uint_eq(rig.state->needed.moved.count, 0);
    struct key key = key_of_position('w', half.position);
    ck_assert_ptr_null(memory_checkpoint_value(store, (struct str){(const char *)key.bytes, key.len}, &len));
}
END_TEST

/* By the next leader, which did not know that it was on its way already. */
START_TEST(moved_once_for_each_part_of_the_log)
{
    struct due a = put(900, false), b = put(800, true);
    uint64_t before = rig.position, at = move(&a, &b, before);
    uint64_t digest = state_digest(rig.state);
    move(&b, &a, before);
    ck_assert_uint_eq(state_digest(rig.state), digest);
    ck_assert_uint_eq(state_lies_at(rig.state, a.position), at);
    before = rig.position;
    uint64_t next = move(&b, &a, before);
    ck_assert_uint_eq(state_lies_at(rig.state, b.position), next);
    ck_assert_uint_eq(state_lies_at(rig.state, a.position), next + b.size);
    check_needed_from(next);
    restart();
    check_needed_from(next);
}
END_TEST

START_TEST(a_message_that_begins_at_the_limit_is_not_moved)
{
    struct due a = put(900, false), b = put(800, false);
    uint64_t at = move(&a, &b, b.position);
    ck_assert_uint_eq(state_lies_at(rig.state, a.position), at);
    ck_assert_uint_eq(state_lies_at(rig.state, b.position), b.position);
}
END_TEST

START_TEST(what_cannot_be_moved)
{
    struct due a = put(900, false), gone = put(800, true), other = a, half = put(700, true);
    ck_assert_int_eq(take(&gone), 0);
    uint64_t digest = state_digest(rig.state);
    other.due_ms++;
    move(&gone, &other, UINT64_MAX);
    ck_assert_uint_eq(state_digest(rig.state), digest);
    entry_halves_check(&e, half.position, half.position, 750, true, 30);
    ck_assert_int_eq(apply(), 0);
    digest = state_digest(rig.state);
    move(&half, &gone, UINT64_MAX); /* read before it was asked for */
    ck_assert_uint_eq(state_digest(rig.state), digest);
    half.due_ms = 750;
    uint64_t at = move(&gone, &half, UINT64_MAX) + gone.size;
    ck_assert_uint_eq(state_lies_at(rig.state, half.position), at);
    digest = state_digest(rig.state);
    for (e.len--; e.len > 0; e.len--)
        ck_assert_int_ne(apply(), 0);
    Ledgermq__Command__DueRef ref = LEDGERMQ__COMMAND__DUE_REF__INIT, *list[] = {&ref};
    Ledgermq__Command__MessagesMove cmd = LEDGERMQ__COMMAND__MESSAGES_MOVE__INIT;
    ref.due_ms = a.due_ms;
    ref.position = a.position;
    cmd.rows = list;
    cmd.n_rows = 1;
    cmd.before = UINT64_MAX;
    entry_carry(&e, CMD_MESSAGES_MOVE, &cmd, "AnotherSize", 0, "x");
    ck_assert_int_eq(apply(), 0);
    ck_assert_uint_eq(state_digest(rig.state), digest);
    ck_assert_uint_eq(state_lies_at(rig.state, a.position), a.position);
}
END_TEST

/* Some replicas may have forgotten the half message, so it comes again with the command. */
START_TEST(a_transaction_is_resumed)
{
    struct due half = put(800, true);
    uint64_t queue_offset = state_half(rig.state, half.position)->queue_offset;
    entry_half_end(&e, half.position, queue_offset, HALF_GIVEN_UP, "T", 0, 0);
    ck_assert_int_eq(apply(), 0);
    uint64_t from = state_needed_from(rig.state);
    Ledgermq__Command__HalfResume resume = LEDGERMQ__COMMAND__HALF_RESUME__INIT;
    resume.position = half.position;
    resume.queue_offset = queue_offset;
    resume.size = half.size;
    resume.group = "g";
    entry_pack(&e, CMD_HALF_RESUME, &resume);
    ck_assert_int_eq(apply(), RC_NOT_SUPPORTED);
    entry_carry(&e, CMD_HALF_RESTORE, &resume, "AnotherSize", 0, "h");
    ck_assert_int_eq(apply(), RC_MESSAGE_ILLEGAL);
    entry_carry(&e, CMD_HALF_RESTORE, &resume, WAITS, 0, "hh");
    ck_assert_int_eq(apply(), RC_MESSAGE_ILLEGAL);
    ck_assert_uint_eq(state_half_count(rig.state), 0);
    entry_carry(&e, CMD_HALF_RESTORE, &resume, WAITS, 0, "h");
    uint64_t at = rig.position + entry_messages_at(&e);
    ck_assert_int_eq(apply(), 0);
    restart();
    ck_assert_uint_eq(state_lies_at(rig.state, half.position), at);
    ck_assert_uint_ge(state_needed_from(rig.state), from);
    ck_assert_int_eq(take(&half), 0);
    check_needed_from(state_place(rig.state).end);
}
END_TEST

/* An operator may still want a transaction that lies anywhere, and nothing can be moved. */
START_TEST(nothing_may_go_before_this_level)
{
    struct due a = put(900, false);
    ck_assert_uint_eq(state_needed_from(rig.state), 0);
    uint64_t digest = state_digest(rig.state);
    Ledgermq__Command__MessagesMove cmd = LEDGERMQ__COMMAND__MESSAGES_MOVE__INIT;
    entry_carry(&e, CMD_MESSAGES_MOVE, &cmd, WAITS, 0, "");
    ck_assert_int_eq(apply(), RC_NOT_SUPPORTED);
    ck_assert_uint_eq(state_digest(rig.state), digest);
    entry_level(&e, LEVEL_REPEATS);
    ck_assert_int_eq(apply(), 0);
    check_needed_from(a.position); /* it was counted all along */
}
END_TEST

/* Whatever comes, moves and goes: the first that is needed is known, and never lies before what was said earlier. */
START_TEST(the_first_is_always_known)
{
    enum { WAITING = 40 };
    struct due all[WAITING];
    struct rng rng;
    rng_seed(&rng, (uint64_t)_i + 1);
    for (int i = 0; i < WAITING; i++)
        all[i] = put(100 + rng_below(&rng, 50), rng_chance(&rng, 0.5));
    uint64_t said = 0;
    for (int step = 0; step < 600; step++) {
        struct due *a = &all[rng_below(&rng, WAITING)], *b = &all[rng_below(&rng, WAITING)];
        if (rng_chance(&rng, 0.5)) {
            ck_assert_int_eq(take(a), 0);
            *a = put(100 + rng_below(&rng, 50), rng_chance(&rng, 0.5));
        } else if (a != b) {
            move(a, b, rng_chance(&rng, 0.5) ? state_lies_at(rig.state, a->position) + 1 : UINT64_MAX);
        }
        if (step % 50 == 0)
            restart();
        uint64_t first = UINT64_MAX;
        for (int i = 0; i < WAITING; i++) {
            uint64_t at = state_lies_at(rig.state, all[i].position);
            first = at < first ? at : first;
        }
        check_needed_from(first);
        ck_assert_uint_ge(state_needed_from(rig.state), said);
        said = state_needed_from(rig.state);
    }
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("needed");
    TCase *tc = add_case(suite, "needed", begin, teardown);
    TCase *before = add_case(suite, "before", begin_before, teardown);
    tcase_add_test(tc, a_moved_message_keeps_its_name);
    tcase_add_test(tc, moved_once_for_each_part_of_the_log);
    tcase_add_test(tc, a_message_that_begins_at_the_limit_is_not_moved);
    tcase_add_test(tc, what_cannot_be_moved);
    tcase_add_test(tc, a_transaction_is_resumed);
    tcase_add_loop_test(tc, the_first_is_always_known, 0, 5);
    tcase_add_test(before, nothing_may_go_before_this_level);
    return run_suite(suite);
}
