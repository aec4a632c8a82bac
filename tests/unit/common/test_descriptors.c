/* How the limit of open files is shared out. tests/system/13_descriptors.py tries it on the servers. */
#include <check.h>
#include <stdlib.h>

#include "common/descriptors.h"

START_TEST(the_reserve_grows_with_the_limit_up_to_1024)
{
    static const struct {
        uint64_t limit;
        uint32_t clients, http;
    } cases[] = {{0, 0, 0},
                 {256, 64, 48},
                 {512, 256, 64},
                 {1024, 512, 128},
                 {2048, 1024, 256},
                 {65536, 64512, 256},
                 {UINT64_MAX, INT32_MAX - 1024, 256}};
    for (size_t i = 0; i < sizeof cases / sizeof cases[0]; i++) {
        struct descriptor_shares shares = descriptors_share(cases[i].limit, false);
        ck_assert_uint_eq(shares.clients, cases[i].clients);
        ck_assert_uint_eq(shares.http, cases[i].http);
        ck_assert_uint_ge(shares.calls, shares.limit);
    }
}
END_TEST

START_TEST(a_higher_limit_never_allows_fewer_clients)
{
    for (uint64_t limit = 4; limit < 5000; limit += 4)
        ck_assert_uint_ge(descriptors_share(limit, false).clients,
                          descriptors_share(limit - 4, false).clients);
}
END_TEST

START_TEST(a_proxy_keeps_its_calls_out_of_the_reserve)
{
    struct descriptor_shares shares = descriptors_share(1024, true);
    ck_assert_uint_eq(shares.clients, 256);
    ck_assert_uint_eq(shares.calls, 512);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("descriptors");
    TCase *t = tcase_create("descriptors");
    tcase_add_test(t, the_reserve_grows_with_the_limit_up_to_1024);
    tcase_add_test(t, a_higher_limit_never_allows_fewer_clients);
    tcase_add_test(t, a_proxy_keeps_its_calls_out_of_the_reserve);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
