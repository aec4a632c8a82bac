/* test_trace.c - a replica's memory of pulls and commits at its borders, and the share of trace messages. */
#include "broker/messaging/produce/trace_share.h"
#include "broker/messaging/stats/recent.h"
#include "common/protocol/message.h"
#include "tests/lib/check_run.h"

#define QUEUE ((struct group_queue){STR("g"), 7, 1})

START_TEST(test_a_pull_gives_some_and_filters_the_others)
{
    static const uint64_t given[] = {10, 9 + RECENT_SPAN, 10 + RECENT_SPAN, 999};
    char messages[4][MESSAGE_FIXED_BYTES];
    for (size_t i = 0; i < 4; i++) {
        put_be32(messages[i], MESSAGE_FIXED_BYTES);
        message_patch((uint8_t *)messages[i], given[i], 0);
    }
    struct recent *r = recent_new(1);
    recent_on_pull(r, QUEUE, "c", 10, 1000, (struct str){(const char *)messages, sizeof messages}, false, 5);
    struct recent_pull p[2];
    for (uint64_t offset = 10, next = 0; offset < 1000; offset++, next += p->given)
        ck_assert(recent_pulls(r, 7, 1, offset, p, 2) == 1 && p->given == (offset == given[next]));
    ck_assert(recent_pulls(r, 7, 1, 9, p, 2) == 0 && recent_pulls(r, 7, 1, 1000, p, 2) == 0);
    ck_assert(recent_pulls(r, 8, 1, 10, p, 2) == 0 && recent_pulls(r, 7, 0, 10, p, 2) == 0);
    recent_free(r);
}
END_TEST

START_TEST(test_the_oldest_pull_is_forgotten)
{
    struct recent *r = recent_new(1);
    struct recent_pull p;
    for (uint64_t i = 0; i < RECENT_PULLS; i++)
        recent_on_pull(r, QUEUE, i == 0 ? "first" : "other", i, i + 1, STR(""), false, 100 + i);
    ck_assert(recent_pulls(r, 7, 1, 0, &p, 1) == 1 && recent_since_ms(r) == 1);
    ck_assert_str_eq(p.client, "first");
    recent_on_pull(r, QUEUE, "last", 1, 2, STR(""), false, 900000);
    ck_assert(recent_pulls(r, 7, 1, 0, &p, 1) == 0 && recent_since_ms(r) == 100);
    ck_assert(recent_pulls(r, 7, 1, 1, &p, 1) == 1 && p.time_ms == 900000);
    recent_free(r);
}
END_TEST

START_TEST(test_no_commit_gets_the_time_of_another)
{
    struct recent *r = recent_new(1);
    for (uint64_t i = 1; i <= RECENT_COMMITS; i++) {
        recent_on_commit(r, 10 * i - 5, 2, i);
        recent_on_commit(r, 10 * i, 2, i);
    }
    ck_assert(recent_commit_ms(r, 10, 2) == 1 && recent_commit_ms(r, 11, 2) == 2);
    ck_assert(recent_commit_ms(r, 3, 1) == 0 && recent_commit_ms(r, 900000, 2) == 0);
    recent_on_commit(r, 900000, 2, 900000);
    ck_assert(recent_commit_ms(r, 10, 2) == 0 && recent_commit_ms(r, 21, 2) == 3);
    recent_free(r);
}
END_TEST

START_TEST(test_the_share_is_a_rate_and_yields_to_messages)
{
    struct settings s = {.trace_bytes_per_s = 1000, .waiting_max_bytes = 400};
    struct trace_share t = {0};
    uint32_t taken = 0;
    for (uint64_t ms = 50000; ms <= 60000; ms++)
        taken += !trace_share_take(&t, &s, 100, 100, ms);
    ck_assert_uint_eq(taken, 110); /* ten seconds, and one in advance */
    ck_assert_ptr_nonnull(trace_share_take(&t, &s, 1, 101, 90000));
    for (taken = 0; taken < 100 && !trace_share_take(&t, &s, 100, 0, 90000);)
        taken++;
    ck_assert_uint_eq(taken, 10); /* a pause saves nothing up */
    s.trace_bytes_per_s = 0;
    ck_assert_ptr_nonnull(trace_share_take(&t, &s, 1, 0, 99000));
}
END_TEST

int main(void)
{
    Suite *s = suite_create("trace");
    TCase *tc = add_case(s, "trace", NULL, NULL);
    tcase_add_test(tc, test_a_pull_gives_some_and_filters_the_others);
    tcase_add_test(tc, test_the_oldest_pull_is_forgotten);
    tcase_add_test(tc, test_no_commit_gets_the_time_of_another);
    tcase_add_test(tc, test_the_share_is_a_rate_and_yields_to_messages);
    return run_suite(s);
}
