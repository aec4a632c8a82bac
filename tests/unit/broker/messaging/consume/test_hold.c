/* Who waits for messages, who is woken by what, and how many in one turn. */
#include <stdlib.h>
#include <unistd.h>

#include "broker/messaging/consume/hold.h"
#include "common/base/clock.h"
#include "common/base/mem.h"
#include "tests/lib/check_run.h"
#include "tests/lib/hang_guard.h"

#define MANY 20000

struct waiter {
    struct held held;  /* first */
    uint32_t woken[3]; /* by enum hold_end */
    uint32_t again;    /* so often it finds nothing for itself and waits again */
    uint32_t busy_us;  /* what waking it takes */
    bool makes_news;   /* a message comes for its queue before its turn has ended */
    struct str topic;
    uint32_t queue_id;
};

static struct loop *loop;
static struct pieces pieces;
static struct hold *hold;
static struct waiter *waiters;
static uint64_t woken;

static void setup(void)
{
    loop = loop_new();
    pieces_init(&pieces, loop);
    hold = hold_new(loop, &pieces);
    waiters = mem_new(MANY, sizeof *waiters);
    woken = 0;
}

static void teardown(void)
{
    hold_free(hold);
    pieces_release(&pieces);
    loop_free(loop);
    free(waiters);
}

static void on_wake(struct held *h, enum hold_end why)
{
    struct waiter *w = (struct waiter *)h;
    uint64_t until_us = clock_mono_us() + w->busy_us;
    while (clock_mono_us() < until_us)
        ;
    w->woken[why]++;
    woken++;
    if (w->again > 0 && why == HOLD_NEWS) {
        w->again--;
        ck_assert_int_eq(hold_add(hold, h, w->topic, w->queue_id), 0);
    }
    if (w->makes_news) {
        hold_on_arrival(hold, w->topic, w->queue_id);
        hold_run(hold);
    }
}

static struct waiter *wait_for(int i, const char *topic, uint32_t queue_id, uint32_t ms)
{
    struct waiter *w = &waiters[i];
    w->topic = str_of(topic);
    w->queue_id = queue_id;
    w->held = (struct held){.wake = on_wake, .until_ms = loop_now_ms(loop) + ms, .bytes = 100};
    ck_assert_int_eq(hold_add(hold, &w->held, w->topic, queue_id), 0);
    return w;
}

static void arrive(const char *topic, uint32_t queue_id)
{
    hold_on_arrival(hold, str_of(topic), queue_id);
}

/* Turn the loop until so many have been woken since the beginning, and no more are. */
static void until_woken(uint64_t count)
{
    uint64_t begun_ms = clock_mono_ms();
    while (woken < count) {
        ck_assert_uint_lt(clock_mono_ms() - begun_ms, HANG_GUARD_MS);
        loop_turn(loop, 10);
    }
    for (int i = 0; i < 3; i++)
        loop_turn(loop, 0);
    ck_assert_uint_eq(woken, count);
}

START_TEST(news_wakes_those_of_its_queue)
{
    struct waiter *a = wait_for(0, "T", 1, 30000), *b = wait_for(1, "T", 1, 30000);
    wait_for(2, "T", 2, 30000);
    wait_for(3, "TT", 1, 30000);
    wait_for(4, "", 1, 30000);
    arrive("T", 1);
    arrive("T", 1);
    arrive("U", 1);
    ck_assert_uint_eq(woken, 0); /* apply goes on first */
    hold_run(hold);
    until_woken(2);
    ck_assert(a->woken[HOLD_NEWS] == 1 && b->woken[HOLD_NEWS] == 1);
    ck_assert_uint_eq(hold_count(hold), 3);
}
END_TEST

/* It is woken by each message once, not by one message for ever. */
START_TEST(who_finds_nothing_waits_again)
{
    struct waiter *w = wait_for(0, "T", 1, 30000);
    w->again = 1000;
    for (uint64_t i = 1; i <= 3; i++) {
        arrive("T", 1);
        hold_run(hold);
        until_woken(i);
        ck_assert_uint_eq(hold_count(hold), 1);
    }
}
END_TEST

/* A second message comes while the first one's waiters are being woken, in pieces. Those who have had their turn and
 * wait again must hear of it. */
START_TEST(news_while_waking)
{
    uint32_t due[100];
    for (int i = 0; i < 100; i++) {
        wait_for(i, "T", 1, 30000)->busy_us = 100;
        waiters[i].again = 1;
    }
    arrive("T", 1);
    hold_run(hold);
    ck_assert(woken > 0 && woken < 100);
    arrive("T", 1);
    hold_run(hold);
    for (int i = 0; i < 100; i++)
        due[i] = waiters[i].again == 0 ? 2 : 1;
    for (int i = 0; i < 100; i++) {
        while (waiters[i].woken[HOLD_NEWS] < due[i])
            loop_turn(loop, 10);
    }
    for (int i = 0; i < 20; i++)
        loop_turn(loop, 0);
    ck_assert_uint_le(woken, 200); /* nobody for ever */
}
END_TEST

/* Who is woken waits again, and what it does brings a message for its own queue. */
START_TEST(news_by_waking)
{
    struct waiter *w = wait_for(0, "T", 1, 30000);
    wait_for(1, "T", 1, 30000);
    w->makes_news = true;
    w->again = 1;
    arrive("T", 1);
    hold_run(hold);
    until_woken(3);
    ck_assert_uint_eq(w->woken[HOLD_NEWS], 2);
}
END_TEST

static uint64_t woken_before_quiet;

static void on_quiet_wake(struct held *h, enum hold_end why)
{
    woken_before_quiet = woken;
    on_wake(h, why);
}

/* Both have news, or the time of the crowd is up (1), or that of the other waiter (2). */
START_TEST(a_crowd_does_not_delay_another_queue)
{
    for (int i = 1; i < MANY; i++)
        wait_for(i, "Busy", 0, _i == 1 ? 0 : 30000);
    wait_for(0, "Quiet", 0, _i == 2 ? 0 : 30000)->held.wake = on_quiet_wake;
    for (uint64_t due_ms = clock_mono_ms() + 200; _i > 0 && clock_mono_ms() < due_ms;)
        usleep(1000); /* The loop must not turn before both have something to do. */
    if (_i != 1)
        arrive("Busy", 0);
    if (_i != 2)
        arrive("Quiet", 0);
    if (_i == 0)
        hold_run(hold);
    until_woken(MANY);
    ck_assert_uint_le(woken_before_quiet, 2 * WATCH_TURN_MAX);
}
END_TEST

START_TEST(time_wakes_each_when_it_is_due)
{
    static const uint32_t ms[] = {1, 250, 100, 400, 1};
    uint64_t begun_ms = loop_now_ms(loop);
    for (int i = 0; i < 5; i++)
        wait_for(i, "T", (uint32_t)i, ms[i]);
    for (int i = 0; i < 5; i++) {
        while (waiters[i].woken[HOLD_TIME_IS_UP] == 0)
            loop_turn(loop, 10);
        ck_assert_uint_ge(loop_now_ms(loop) - begun_ms, ms[i]);
    }
    ck_assert_uint_eq(hold_count(hold), 0);
    wait_for(5, "T", 0, 1); /* after a pause without anybody */
    until_woken(6);
}
END_TEST

/* A new leader is there: all go to it, and meanwhile this replica has time for others. Or this process ends: their
 * clients are told that there is nothing new, and ask the next leader. */
START_TEST(all_leave_in_pieces)
{
    for (int i = 0; i < MANY; i++)
        wait_for(i, "T", (uint32_t)i % 7, 30000)->busy_us = 1;
    if (_i == 0)
        hold_on_not_serving(hold);
    else
        hold_end_all(hold);
    ck_assert_uint_lt(woken, MANY);
    hold_on_not_serving(hold); /* leading changes quickly */
    until_woken(MANY);
    ck_assert_uint_eq(hold_count(hold), 0);
    for (int i = 0; i < MANY; i++)
        ck_assert_uint_eq(waiters[i].woken[_i == 0 ? HOLD_NEWS : HOLD_TIME_IS_UP], 1);
    /* while this process ends its own clients wait no more */
    waiters[0].held.handle = client_handle_of_conn(loop, 77);
    if (_i == 1)
        ck_assert_int_eq(hold_add(hold, &waiters[0].held, STR("T"), 0), ERR_TIMEOUT);
    if (_i == 0) { /* it leads again: that is over */
        wait_for(0, "T", 0, 30000);
        for (uint64_t end_ms = loop_now_ms(loop) + 250; loop_now_ms(loop) < end_ms;)
            loop_turn(loop, 10);
        ck_assert_uint_eq(woken, MANY);
    }
}
END_TEST

START_TEST(too_many_are_refused)
{
    waiters[0].held =
        (struct held){.wake = on_wake, .until_ms = loop_now_ms(loop) + 30000, .bytes = HOLD_MAX_BYTES};
    ck_assert_int_eq(hold_add(hold, &waiters[0].held, STR("T"), 0), 0);
    waiters[1].held = waiters[0].held;
    ck_assert_int_eq(hold_add(hold, &waiters[1].held, STR("T"), 0), ERR_BUSY);
    arrive("T", 0);
    hold_run(hold);
    until_woken(1);
    wait_for(1, "T", 0, 30000); /* there is room again */
    waiters[2].held = (struct held){
        .wake = on_wake, .until_ms = loop_now_ms(loop) + 30000, .handle = client_handle_of_conn(loop, 77)};
    ck_assert_int_eq(hold_add(hold, &waiters[2].held, STR("T"), 0), ERR_CLOSED);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("hold");
    TCase *t = add_case(s, "hold", setup, teardown);
    tcase_add_test(t, news_wakes_those_of_its_queue);
    tcase_add_test(t, who_finds_nothing_waits_again);
    tcase_add_test(t, news_while_waking);
    tcase_add_test(t, news_by_waking);
    tcase_add_loop_test(t, a_crowd_does_not_delay_another_queue, 0, 3);
    tcase_add_test(t, time_wakes_each_when_it_is_due);
    tcase_add_loop_test(t, all_leave_in_pieces, 0, 2);
    tcase_add_test(t, too_many_are_refused);
    return run_suite(s);
}
