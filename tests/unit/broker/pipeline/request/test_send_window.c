/* The window of sends before a model of the log: a link with a fixed delay and a limited rate, on a simulated clock. */
#include <sys/param.h>

#include "broker/pipeline/request/send_window.h"
#include "tests/lib/check_run.h"

#define SECOND_US   UINT64_C(1000000)
#define ENTRIES_MAX 65536U

struct link {
    uint64_t delay_us, entry_us; /* The second is how long an entry occupies the link. */
    uint64_t weight;             /* Each entry has this weight. */
};

static struct send_window window;
static uint64_t now_us, link_free_us, commit_us[ENTRIES_MAX], entered, left;

struct outcome {
    uint64_t busy_percent, mean_in_log;
};

/* Producers always have more to send. */
static struct outcome run_for(struct link link, uint64_t duration_us)
{
    uint64_t begin_us = now_us, first = left, sum = 0;
    while (now_us < begin_us + duration_us) {
        while (send_window_has_room(&window)) {
            ck_assert_uint_lt(entered - left, ENTRIES_MAX);
            link_free_us = MAX(link_free_us, now_us) + link.entry_us;
            commit_us[entered % ENTRIES_MAX] = link_free_us + link.delay_us;
            entered++;
            send_window_enter(&window, link.weight);
        }
        send_window_begin_round(&window, now_us);
        sum += entered - left;
        now_us = MAX(now_us, commit_us[left % ENTRIES_MAX]);
        left++;
        send_window_leave(&window, link.weight);
        send_window_end_round(&window, now_us);
    }
    uint64_t count = MAX(left - first, 1);
    return (struct outcome){count * link.entry_us * 100 / duration_us, sum / count};
}

#define SMALL_SENDS (UINT64_C(7) * (1024 + SEND_WINDOW_REQUEST_WEIGHT)) /* They share an entry. */
static const struct link near = {300, 500, SMALL_SENDS}, distant = {40000, 100, SMALL_SENDS};

START_TEST(a_near_majority_has_fewer_than_512_sends_in_the_log)
{
    struct outcome outcome = run_for(near, 5 * SECOND_US);
    ck_assert_uint_ge(outcome.busy_percent, 95);
    ck_assert_uint_lt(outcome.mean_in_log * 7, 512);
}
END_TEST

START_TEST(distance_and_large_entries_keep_the_link_busy)
{
    const struct link links[] = {
        distant, {1000, 10000, 4 << 20}, {40000, 10000, 4 << 20}, {40000, 200, 72 << 10}};
    (void)run_for(links[_i], 2 * SECOND_US);
    struct outcome outcome = run_for(links[_i], 10 * SECOND_US);
    ck_assert_uint_ge(outcome.busy_percent, 90);
    ck_assert_uint_le(outcome.mean_in_log, 4 * (links[_i].delay_us / links[_i].entry_us + 1));
}
END_TEST

START_TEST(the_window_follows_a_majority_that_moves)
{
    (void)run_for(near, 2 * SECOND_US);
    (void)run_for(distant, 2 * SECOND_US);
    ck_assert_uint_ge(run_for(distant, 10 * SECOND_US).busy_percent, 90);
    (void)run_for(near, 6 * SECOND_US);
    ck_assert_uint_lt(run_for(near, SECOND_US).mean_in_log * 7, 512);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("send window");
    TCase *all = add_case(suite, "send window", NULL, NULL);
    tcase_add_test(all, a_near_majority_has_fewer_than_512_sends_in_the_log);
    tcase_add_loop_test(all, distance_and_large_entries_keep_the_link_busy, 0, 4);
    tcase_add_test(all, the_window_follows_a_majority_that_moves);
    return run_suite(suite);
}
