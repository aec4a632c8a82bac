/* test_async_flush.c - with ASYNC_FLUSH the log is synced again and again, though nothing else asks for it. */
#include <check.h>

#include "broker/async_flush.h"

static uint32_t syncs;

void dl_store_sync(struct dl_store *s)
{
    (void)s;
    syncs++;
}

START_TEST(the_clock_goes_on)
{
    struct settings settings = {.flush_disk_type = ASYNC_FLUSH, .flush_interval_ms = 60000};
    struct loop *loop = loop_new();
    struct async_flush a;
    async_flush_init(&a, loop);
    async_flush_start(&a, &settings, NULL);
    ck_assert_uint_eq(a.interval_ms, 500); /* docs/guarantees.md */
    settings.flush_interval_ms = 1;
    async_flush_start(&a, &settings, NULL);
    for (int turns = 0; syncs < 3; turns++) {
        ck_assert_int_lt(turns, 1000);
        loop_turn(loop, 5);
    }
    async_flush_release(&a);
    loop_free(loop);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("broker/async_flush");
    TCase *t = tcase_create("all");
    tcase_set_timeout(t, 120);
    tcase_add_test(t, the_clock_goes_on);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_ENV);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed != 0;
}
