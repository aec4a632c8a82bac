/* test_strangers.c - which registrations of other clusters, restored copies and clones are kept out of the routes. */
#include <check.h>

#include "routes/routes.h"

static struct routes *routes;
static struct routes_answer answer;
static uint64_t now_ms;

static void setup(void)
{
    routes = routes_new();
    now_ms = 10000;
}

static void teardown(void)
{
    routes_free(routes);
}

/* The leader of a group. Each host has its own connection. */
static struct routes_registration leader(const char *broker, uint8_t host, uint64_t cluster_id,
                                         bool was_accepted)
{
    static const char *const addresses[] = {"h0:1", "h1:1", "h2:1", "h3:1"};
    return (struct routes_registration){.cluster = STR("c"),
                                        .broker = str_of(broker),
                                        .addr = str_of(addresses[host]),
                                        .ha_addr = str_of(addresses[host]),
                                        .conn_id = 1u + host,
                                        .group = 77,
                                        .version = {.state = 1 + host},
                                        .cluster_id = cluster_id,
                                        .was_accepted = was_accepted,
                                        .has_epoch = true};
}

static bool is_accepted(struct routes_registration reg)
{
    return routes_register(routes, &reg, false, now_ms, &answer, NULL) == 0;
}

static bool is_refused(struct routes_registration reg, enum routes_refusal refusal)
{
    return routes_register(routes, &reg, false, now_ms, &answer, NULL) == ERR_FOREIGN &&
           answer.refusal == refusal;
}

START_TEST(another_id_is_refused_also_while_the_cluster_is_absent)
{
    ck_assert(is_accepted(leader("a", 0, 7, true)));
    ck_assert(is_refused(leader("s", 1, 8, false), ROUTES_OTHER_CLUSTER));
    routes_conn_closed(routes, 1, NULL, NULL);
    ck_assert(is_refused(leader("a", 1, 8, false), ROUTES_OTHER_CLUSTER));
    ck_assert(is_accepted(leader("b", 2, 7, false)));
    struct routes_registration other = leader("s", 1, 8, false);
    other.cluster = STR("d");
    ck_assert_msg(is_accepted(other), "clusters with other names may share nameservers");
}
END_TEST

START_TEST(a_group_that_clients_may_have_used_is_never_refused)
{
    ck_assert(is_accepted(leader("s", 0, 8, true)));
    ck_assert(is_accepted(leader("a", 1, 7, true)));
    ck_assert_msg(is_accepted(leader("b", 2, 7, false)), "its cluster is here");
    ck_assert(is_accepted(leader("x", 3, 0, false)));
    ck_assert_msg(is_accepted(leader("x", 3, 9, false)), "it got its id while it was in the routes");
}
END_TEST

START_TEST(a_newcomer_defends_no_name)
{
    ck_assert(is_accepted(leader("s", 0, 8, false)));
    ck_assert(is_accepted(leader("a", 1, 7, false)));
    routes_conn_closed(routes, 1, NULL, NULL);
    ck_assert(is_accepted(leader("b", 2, 9, false)));
}
END_TEST

START_TEST(a_nameserver_that_has_just_started_takes_only_whom_it_knows)
{
    struct routes_registration stranger = leader("s", 0, 8, false), member = leader("a", 1, 7, true);
    struct routes_registration newcomer = leader("b", 2, 7, false);
    stranger.is_early = member.is_early = newcomer.is_early = newcomer.was_refused = true;
    ck_assert_int_eq(routes_register(routes, &stranger, false, now_ms, &answer, NULL), ERR_AGAIN);
    ck_assert(is_refused(newcomer, ROUTES_OTHER_CLUSTER));
    ck_assert(is_accepted(member) && is_accepted(newcomer) && is_refused(stranger, ROUTES_OTHER_CLUSTER));
}
END_TEST

/* A replica that has just started may not have applied the entry with its id. */
START_TEST(a_stranger_does_not_get_in_as_a_follower)
{
    ck_assert(is_accepted(leader("a", 0, 7, true)));
    struct routes_registration follower = leader("s", 1, 0, false);
    follower.id = 1;
    ck_assert(is_accepted(follower));
    ck_assert(is_refused(leader("s", 1, 8, false), ROUTES_OTHER_CLUSTER));
    ck_assert(!routes_has_broker(routes, STR("s")));
}
END_TEST

START_TEST(a_restored_copy_does_not_replace_a_living_leader)
{
    struct routes_registration original = leader("a", 0, 7, true), copy = leader("a", 1, 7, true);
    ck_assert(is_accepted(original));
    copy.epoch = 1;
    now_ms += ROUTES_ALIVE_MS - 1;
    ck_assert(is_refused(copy, ROUTES_RESTORED_COPY));
    struct routes_registration at_its_address = copy;
    at_its_address.addr = original.addr;
    ck_assert(is_refused(at_its_address, ROUTES_RESTORED_COPY) && routes_member_count(routes) == 1);
    struct routes_registration namesake = leader("a", 2, 0, false);
    namesake.epoch = 1;
    namesake.group = 78;
    ck_assert(is_refused(namesake, ROUTES_NAME_TAKEN));
    now_ms++;
    copy.is_copy = true;
    ck_assert(is_refused(copy, ROUTES_RESTORED_COPY));
    copy.is_copy = false;
    ck_assert(is_accepted(copy));
}
END_TEST

START_TEST(an_older_history_is_a_copy_only_if_it_has_been_elsewhere)
{
    struct routes_registration holder = leader("a", 1, 7, true), older = leader("a", 0, 7, true);
    holder.epoch = 2;
    older.group = 78;
    ck_assert(is_accepted(holder) && is_refused(older, ROUTES_NAME_TAKEN));
    older.was_elsewhere = true;
    ck_assert(is_refused(older, ROUTES_RESTORED_COPY));
}
END_TEST

START_TEST(a_promoted_site_and_a_successor_of_an_earlier_release_do)
{
    struct routes_registration first = leader("a", 0, 0, false), second = leader("a", 1, 7, true);
    first.has_epoch = false;
    second.epoch = 1;
    ck_assert(is_accepted(first) && is_accepted(second));
    struct routes_registration promoted = leader("a", 2, 7, true);
    promoted.epoch = promoted.promoted = 2;
    ck_assert(is_accepted(promoted));
}
END_TEST

START_TEST(a_clone_of_the_only_voter_does_not)
{
    struct routes_registration original = leader("a", 0, 7, true), clone = leader("a", 1, 7, true);
    original.is_sole_voter = clone.is_sole_voter = true;
    ck_assert(is_accepted(original) && is_refused(clone, ROUTES_CLONE));
    struct routes_registration second = original;
    second.id = 9;
    second.conn_id = 8;
    second.addr = STR("other:1");
    ck_assert_msg(is_accepted(second), "with a group address, one process registers twice");
    clone.was_elsewhere = true;
    clone.addr = original.addr;
    ck_assert(is_refused(clone, ROUTES_RESTORED_COPY) && routes_member_count(routes) == 2);
    clone.addr = clone.ha_addr;
    original.conn_id = 9;
    ck_assert_msg(is_accepted(original), "it was restarted");
    clone.is_sole_voter = false;
    ck_assert_msg(is_accepted(clone), "a second voter was added, and leads");
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("strangers");
    TCase *tc = tcase_create("strangers");
    tcase_add_checked_fixture(tc, setup, teardown);
    tcase_add_test(tc, another_id_is_refused_also_while_the_cluster_is_absent);
    tcase_add_test(tc, a_group_that_clients_may_have_used_is_never_refused);
    tcase_add_test(tc, a_newcomer_defends_no_name);
    tcase_add_test(tc, a_nameserver_that_has_just_started_takes_only_whom_it_knows);
    tcase_add_test(tc, a_stranger_does_not_get_in_as_a_follower);
    tcase_add_test(tc, a_restored_copy_does_not_replace_a_living_leader);
    tcase_add_test(tc, an_older_history_is_a_copy_only_if_it_has_been_elsewhere);
    tcase_add_test(tc, a_promoted_site_and_a_successor_of_an_earlier_release_do);
    tcase_add_test(tc, a_clone_of_the_only_voter_does_not);
    suite_add_tcase(suite, tc);
    SRunner *runner = srunner_create(suite);
    srunner_run_all(runner, CK_ENV);
    int failed = srunner_ntests_failed(runner);
    srunner_free(runner);
    return failed > 0;
}
