/* test_pieces.c - long work in pieces, and walks through tables that change between them. */
#include <stdlib.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/table.h"
#include "common/base/walk.h"
#include "common/runtime/pieces.h"
#include "tests/lib/check_run.h"
#include "tests/lib/hang_guard.h"
#include "tests/lib/paused_clock.h"

static struct loop *loop;
static struct pieces pieces;

static void setup(void)
{
    loop = loop_new();
    pieces_init(&pieces, loop);
}

static void teardown(void)
{
    pieces_release(&pieces);
    loop_free(loop);
}

/* A work of `left` pieces that take `us` each. */
struct work {
    struct piecework w;
    uint32_t left, us, done;
};

static bool work_next(void *arg)
{
    struct work *w = arg;
    uint64_t until_us = clock_mono_us() + w->us;
    while (clock_mono_us() < until_us)
        ;
    w->done++;
    return --w->left > 0;
}

static struct work work_of(uint32_t count, uint32_t us)
{
    return (struct work){.w = {.next = work_next}, .left = count, .us = us};
}

static void start(struct work *w)
{
    w->w.arg = w;
    pieces_start(&pieces, &w->w);
}

START_TEST(short_work_is_done_at_once)
{
    for (int tries = 0;; tries++) { /* the machine may take the processor away in the middle of it */
        struct work w = work_of(10, 0);
        start(&w);
        if (w.done == 10)
            break;
        pieces_stop(&pieces, &w.w);
        ck_assert_int_lt(tries, 1000);
    }
}
END_TEST

/* It ran to its end, or was stopped before: both leave the way free for the next time. */
START_TEST(work_may_begin_again)
{
    struct work w = work_of(2, 2 * PIECES_TURN_US);
    start(&w);
    ck_assert_uint_eq(w.done, 1); /* the turn's time is used up */
    pieces_stop(&pieces, &w.w);
    for (int i = 0; i < 3; i++) {
        w.left = 2;
        w.us = w.done = 0;
        start(&w);
        for (uint64_t give_up_ms = clock_mono_ms() + HANG_GUARD_MS;
             w.left > 0 && clock_mono_ms() < give_up_ms;)
            loop_turn(loop, 10);
        ck_assert_uint_eq(w.done, 2);
    }
}
END_TEST

static void start_both(void *arg)
{
    struct work *w = arg;
    start(&w[0]);
    ck_assert_uint_ge(w[0].done, 1);
    ck_assert_uint_le(w[0].done, PIECES_TURN_US / 100);
    start(&w[1]);
    ck_assert_uint_eq(w[1].done, 0); /* this turn's time is used up */
}

START_TEST(long_works_take_turns)
{
    struct work w[2] = {work_of(100, 100), work_of(100, 100)}, *a = &w[0], *b = &w[1];
    loop_post(loop, start_both, w);
    loop_turn(loop, 1000);
    for (int turns = 0; a->left + b->left > 0; turns++) {
        uint32_t before = a->done + b->done;
        ck_assert_int_lt(turns, 1000);
        loop_turn(loop, 1000);
        ck_assert_uint_le(a->done + b->done - before, PIECES_TURN_US / 100);
        if (b->done > 0 && a->left > 0)
            ck_assert_int_le(abs((int)a->left - (int)b->left), PIECES_TURN_US / 100 + 1);
    }
}
END_TEST

static void pass_us(uint32_t us)
{
    paused_clock.monotonic.tv_nsec += (long)us * 1000;
}

static bool take_100_us(void *done)
{
    pass_us(100);
    ++*(uint32_t *)done;
    return true;
}

START_TEST(work_that_is_left_over_gets_as_much_time_as_all_else)
{
    static const struct {
        uint32_t other_us, own_us;
    } turns[] = {
        {0, PIECES_TURN_MIN_US}, {700, 700}, {3 * PIECES_TURN_US, PIECES_TURN_US}, {0, PIECES_TURN_MIN_US}};
    pause_clock();
    paused_clock.monotonic = (struct timespec){.tv_sec = paused_clock.monotonic.tv_sec + 1};
    uint32_t done = 0;
    struct piecework work = {.next = take_100_us, .arg = &done};
    pieces_start(&pieces, &work);
    ck_assert_uint_eq(done, PIECES_TURN_US / 100);
    for (size_t i = 0; i < sizeof turns / sizeof *turns; i++) {
        done = 0;
        pass_us(turns[i].other_us);
        loop_turn(loop, 0);
        ck_assert_uint_eq(done, turns[i].own_us / 100);
    }
    pieces_stop(&pieces, &work);
    loop_turn(loop, 0);
    done = 0;
    pieces_start(&pieces, &work);
    ck_assert_uint_eq(done, PIECES_TURN_US / 100);
    pieces_stop(&pieces, &work);
    paused_clock.active = false;
}
END_TEST

START_TEST(many_works_of_one_client_count_as_one)
{
    struct work many[20], other = work_of(5, PIECES_TURN_US);
    for (int i = 0; i < 20; i++) {
        many[i] = work_of(1000, PIECES_TURN_US);
        many[i].w.client = 7;
        start(&many[i]);
    }
    start(&other);
    for (int i = 0; i < 20; i++)
        many[i].done = 0;
    while (other.left > 0)
        loop_turn(loop, 0);
    uint32_t done = 0;
    for (int i = 0; i < 20; i++) {
        ck_assert_uint_le(many[i].done, 1);
        done += many[i].done;
        pieces_stop(&pieces, &many[i].w);
    }
    ck_assert(done >= 4 && done <= 6);
    ck_assert(!pieces.shares && TAILQ_EMPTY(&pieces.waiting));
}
END_TEST

START_TEST(stopped_work_is_left_alone)
{
    struct work a = work_of(100, 100), b = work_of(100, 100);
    start(&a);
    start(&b);
    uint32_t done = a.done;
    pieces_stop(&pieces, &a.w);
    pieces_stop(&pieces, &a.w); /* twice does no harm */
    for (int turns = 0; b.left > 0; turns++) {
        ck_assert_int_lt(turns, 1000);
        loop_turn(loop, 1000);
    }
    ck_assert_uint_eq(a.done, done);
}
END_TEST

/* ---- walks ---- */

struct item {
    int key;
    UT_hash_handle hh;
};

static struct item *table;
static struct walks walks;

static void add(int key)
{
    struct item *i = mem_new(1, sizeof *i);
    i->key = key;
    HASH_ADD_INT(table, key, i);
}

static void drop(int key)
{
    struct item *i;
    HASH_FIND_INT(table, &key, i);
    walks_leave(&walks, i);
    HASH_DEL(table, i);
    free(i);
}

static int next_key(struct walk *w)
{
    struct item *i = walk_next(w);
    return i ? i->key : -1;
}

START_TEST(a_walk_meets_everybody_once)
{
    struct walk w, other;
    for (int i = 0; i < 6; i++)
        add(i);
    walk_begin(&walks, &w, table, offsetof(struct item, hh.next));
    walk_begin(&walks, &other, table, offsetof(struct item, hh.next));
    ck_assert_int_eq(next_key(&w), 0);
    ck_assert_int_eq(next_key(&w), 1);
    drop(1); /* has had its turn */
    drop(2); /* is next */
    drop(3); /* is next now */
    drop(5);
    add(6);
    ck_assert_int_eq(next_key(&w), 4);
    ck_assert_int_eq(next_key(&w), 6);
    ck_assert_int_eq(next_key(&w), -1);
    ck_assert_int_eq(next_key(&w), -1);
    walk_end(&w);
    ck_assert_int_eq(next_key(&other), 0);
    drop(4);
    drop(6);
    drop(0);
    ck_assert_int_eq(next_key(&other), -1);
    walk_end(&other);
    ck_assert(LIST_EMPTY(&walks)); /* the memory of a walk that has ended is left alone */
    ck_assert_ptr_null(table);
}
END_TEST

/* Two walks, wherever each of them stands, and one item of four that leaves. */
START_TEST(all_walks_are_told_who_leaves)
{
    enum { ITEMS = 4 };
    int gone = _i % ITEMS;
    struct walk w[2];
    int next[2] = {_i / ITEMS % ITEMS, _i / ITEMS / ITEMS};
    for (int i = 0; i < ITEMS; i++)
        add(i);
    for (int k = 0; k < 2; k++) {
        walk_begin(&walks, &w[k], table, offsetof(struct item, hh.next));
        for (int i = 0; i < next[k]; i++)
            ck_assert_int_eq(next_key(&w[k]), i);
    }
    drop(gone);
    for (int k = 0; k < 2; k++) {
        for (int i = next[k]; i < ITEMS; i++)
            if (i != gone)
                ck_assert_int_eq(next_key(&w[k]), i);
        ck_assert_int_eq(next_key(&w[k]), -1);
        walk_end(&w[k]);
    }
    for (int i = 0; i < ITEMS; i++)
        if (i != gone)
            drop(i);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("pieces");
    TCase *t = add_case(s, "pieces", setup, teardown);
    tcase_add_test(t, short_work_is_done_at_once);
    tcase_add_test(t, work_may_begin_again);
    tcase_add_test(t, long_works_take_turns);
    tcase_add_test(t, work_that_is_left_over_gets_as_much_time_as_all_else);
    tcase_add_test(t, many_works_of_one_client_count_as_one);
    tcase_add_test(t, stopped_work_is_left_alone);
    tcase_add_test(t, a_walk_meets_everybody_once);
    tcase_add_loop_test(t, all_walks_are_told_who_leaves, 0, 4 * 4 * 4);
    return run_suite(s);
}
