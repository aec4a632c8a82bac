/* test_spool_troubles.c - the local spool in troubles that pass, and after which all must be as before. */
#include <sys/resource.h>

#include "client/base/handover.h"
#include "client/route/directory.h"
#include "client/route/route_cache.h"
#include "tests/lib/check_run.h"
#include "tests/unit/client/spool_fixture.h"

/* ---- a group that is read-only ---- */

START_TEST(the_replay_waits_for_a_broker_that_is_read_only)
{
    spool_for(0, "xy");
    remark = _i == 0 ? "topic T is not writable on broker a" REMARK_READ_ONLY
                     : "the broker[10.0.0.1] sending message is forbidden";
    answers[0] = RC_NO_PERMISSION;
    int before = attempts;
    WAIT_UNTIL(attempts >= before + 3 || counters().set_aside > 0);
    ck_assert_int_eq(counters().set_aside, 0);
    ck_assert_int_eq(send_letter('z', "0", 0), LMQ_SEND_SPOOLED);
    drain();
    ck_assert(has(0, "xyz"));
}
END_TEST

START_TEST(a_topic_that_is_read_only_holds_up_no_other)
{
    spool_for(0, "xy");
    remark = "topic T is not writable on broker a";
    answers[0] = RC_NO_PERMISSION;
    WAIT_UNTIL(counters().set_aside == 2);
}
END_TEST

/* The client waits for 30 answers "not writable" in a row, in case the key moves. Other errors are not among them. */
START_TEST(earlier_errors_do_not_shorten_the_wait_for_a_key_to_move)
{
    spool_for(0, "xy");
    int before = attempts;
    WAIT_UNTIL(attempts > before + 31);
    remark = "topic T is not writable on broker a";
    answers[0] = RC_NO_PERMISSION;
    before = attempts;
    WAIT_UNTIL(attempts >= before + 3 || counters().set_aside > 0);
    drain();
    ck_assert_int_eq(counters().set_aside, 0);
    ck_assert(has(0, "xy"));
}
END_TEST

static void await_route_questions(int count)
{
    int before = route_questions;
    WAIT_UNTIL(route_questions >= before + count || counters().waiting == 0);
}

/* wipeWritePerm: the broker itself would take the messages. */
START_TEST(the_replay_waits_for_a_group_that_the_routes_have_closed)
{
    spool_for(0, "xy");
    wiped = true;
    await_route_questions(6);
    answers[0] = 0;
    await_route_questions(6);
    ck_assert(has(0, ""));
    wiped = false;
    drain();
    ck_assert(has(0, "xy"));
}
END_TEST

/* ---- a topic whose unread messages fill the disk ---- */

#define REMEDY "mqadmin group reset billing --topic T --to end"

static void fill_topic_on_a(const char *text)
{
    remark = text;
    says_full = true;
    answers[0] = RC_SERVICE_NOT_AVAILABLE;
}

/* The second remark is too long for an error's text. */
START_TEST(a_send_to_a_full_topic_fails_at_once_with_the_remedy)
{
    static char text[LMQ_ERROR_TEXT_MAX];
    snprintf(text, sizeof text, "%0*d " REMEDY, _i == 0 ? 200 : 270, 0);
    fill_topic_on_a(text);
    ck_assert_int_eq(send_letter('x', "0", 3000), LMQ_REFUSED);
    ck_assert_int_eq(error.answer, RC_SERVICE_NOT_AVAILABLE);
    ck_assert_msg(strstr(error.text, _i == 0 ? text : REMEDY), "%s", error.text);
    ck_assert_int_eq(attempts, 1);
    answers[0] = 0;
    ck_assert_int_eq(send_letter('y', "0", 0), LMQ_SEND_OK);
    ck_assert(has(0, "y") && counters().spooled == 0);
}
END_TEST

START_TEST(a_send_without_a_queue_leaves_the_group_whose_topic_is_full)
{
    fill_topic_on_a(REMEDY);
    for (const char *letter = "wxyz"; *letter != '\0'; letter++)
        ck_assert_int_eq(send_letter(*letter, NULL, 0), LMQ_SEND_OK);
    ck_assert(attempts > 4 && has(1, "wxyz"));
}
END_TEST

START_TEST(the_replay_waits_for_a_full_topic_whose_group_counts_as_up)
{
    spool_for(0, "xy");
    fill_topic_on_a(REMEDY);
    int before = attempts;
    WAIT_UNTIL(attempts >= before + 3 || counters().set_aside > 0);
    ck_assert_int_eq(send_letter('z', "0", 0), LMQ_SEND_SPOOLED);
    answers[1] = RC_SERVICE_NOT_AVAILABLE;
    ck_assert_int_eq(send_letter('u', NULL, 3000), LMQ_REFUSED); /* Both groups were asked. */
    ck_assert_int_eq(counters().set_aside, 0);
    drain();
    ck_assert(has(0, "xyz") && has(1, ""));
}
END_TEST

/* ---- what a broker would refuse later ---- */

/* The library adds 42 bytes for the id; "p" and its separators take 3. */
START_TEST(properties_that_no_broker_takes_are_not_spooled)
{
    static char value[32768];
    spool_for(0, "x");
    memset(value, 'v', (size_t)(31744 - 42 - 3 + _i));
    lmq_message *m = message('y', NULL, 0);
    ck_assert_int_eq(lmq_message_set_queue(m, "a", 0), LMQ_OK);
    ck_assert_int_eq(lmq_message_set_property(m, "p", value), LMQ_OK);
    ck_assert_int_eq(lmq_producer_send_batch(producer, &m, 1, NULL, &error),
                     _i == 0 ? LMQ_OK : LMQ_TOO_LARGE);
    ck_assert_int_eq(send_message(m), _i == 0 ? (int)LMQ_SEND_SPOOLED : (int)LMQ_TOO_LARGE);
}
END_TEST

/* ---- a file that cannot be opened ---- */

START_TEST(the_spool_works_again_when_there_are_descriptors)
{
    spool_for(0, "x");
    struct rlimit usual;
    ck_assert_int_eq(getrlimit(RLIMIT_NOFILE, &usual), 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &(struct rlimit){3, usual.rlim_max}), 0);
    int status = send_letter('y', "0", 0);
    ck_assert_int_eq(setrlimit(RLIMIT_NOFILE, &usual), 0);
    ck_assert_int_eq(status, LMQ_SPOOL_BROKEN);
    ck_assert_int_eq(send_letter('z', "0", 0), LMQ_SEND_SPOOLED);
    ck_assert(!counters().broken && counters().waiting == 2);
    drain();
    ck_assert(has(0, "xz"));
}
END_TEST

static uint32_t connections_of_b;

/* While one is open, a closed client's last attempt may still be read, and be stored after the broker's recovery. */
static void count_connections_of_b(void)
{
    connections_of_b = listener_conns(brokers[1].listener);
}

/* Each open of the first round in turn: the note's, the new segment's, the record's. The next owner needs the note. */
START_TEST(a_send_is_spooled_or_refused_whichever_open_fails)
{
    answers[1] = RC_SYSTEM_ERROR;
    opens_until_failure = _i + 1;
    bool taken = send_letter('x', "1", 0) == LMQ_SEND_SPOOLED;
    ck_assert_int_eq(opens_until_failure, 0);
    ck_assert_int_eq(send_letter('y', "1", 0), LMQ_SEND_SPOOLED);
    ck_assert_int_eq(count_files(dir, "*/*.spool"), 1);
    registered = A;
    close_client();
    WAIT_UNTIL((at_mocks(count_connections_of_b), connections_of_b == 0));
    open_client(NULL, NULL);
    ck_assert_int_eq(send_letter('z', "1", 0), LMQ_SEND_SPOOLED);
    drain();
    ck_assert_msg(has(1, taken ? "xyz" : "yz"), "%s", stored[1]);
}
END_TEST

START_TEST(a_failed_open_lets_nothing_into_the_segment_of_an_earlier_owner)
{
    spool_for(0, "x");
    open_client(NULL, NULL);
    opens_until_failure = 4; /* the note takes three */
    ck_assert_int_eq(send_letter('y', "0", 0), LMQ_SPOOL_BROKEN);
    spool_for(0, "z");
    ck_assert_int_eq(count_files(dir, "*/*.spool"), 2);
}
END_TEST

/* They are copied from the lane of their topic into those of two groups. */
START_TEST(records_are_handed_on_whichever_open_fails)
{
    registered = 0;
    for (int i = 0; i < 4; i++)
        ck_assert_int_eq(send_letter('w' + i, i % 2 == 0 ? "0" : "1", 0), LMQ_SEND_SPOOLED);
    opens_until_failure = _i + 1;
    drain();
    ck_assert(has(0, "wy") && has(1, "xz") && opens_until_failure == 0 && !counters().broken);
}
END_TEST

/* ---- groups that are down when a client starts ---- */

/* A client that has seen topic T on all its groups. */
static void fill_cache(void)
{
    open_client("routeCacheDir", dir);
    ck_assert_int_eq(send_letter('-', "1", 0), LMQ_SEND_OK);
}

/* Ends the client. */
static uint32_t cached_groups(void)
{
    close_client();
    struct route_cache *cache = route_cache_open(loop, dir, namesrv.address);
    struct route *r = route_cache_get(cache, "T");
    uint32_t count = r ? r->broker_count : 0;
    free(r);
    route_cache_close(cache);
    return count;
}

/* It has just started, so it lists no group as absent either. */
START_TEST(a_nameserver_without_brokers_erases_no_route)
{
    fill_cache();
    registered = 0;
    open_client("routeCacheDir", dir);
    ck_assert_int_eq(send_letter('x', "1", 0), LMQ_SEND_SPOOLED);
    ck_assert_int_eq(cached_groups(), 2);
}
END_TEST

START_TEST(a_group_leaves_the_cache_only_when_it_is_not_down)
{
    only_on_b = _i / 2;
    fill_cache();
    b_is_down = _i % 2;
    registered = A;
    open_client("routeCacheDir", dir);
    (void)send_letter('-', NULL, 0);
    ck_assert_int_eq(cached_groups(), !only_on_b + b_is_down);
}
END_TEST

static void ask_for_route(void *arg)
{
    (void)arg;
    directory_ask(client, "T");
}

static void count_groups(void *count)
{
    *(uint32_t *)count = directory_route(client, "T")->broker_count;
}

static uint32_t groups_in_route(void)
{
    uint32_t count;
    client_run(client, count_groups, &count);
    return count;
}

START_TEST(a_running_client_keeps_a_down_group_in_the_cache)
{
    fill_cache();
    b_is_down = true;
    registered = A;
    client_run(client, ask_for_route, NULL);
    WAIT_UNTIL(groups_in_route() == 1);
    ck_assert_int_eq(cached_groups(), 2);
}
END_TEST

START_TEST(a_new_client_keeps_a_key_with_its_down_group)
{
    only_on_b = _i;
    fill_cache();
    b_is_down = true;
    registered = A;
    open_client("routeCacheDir", dir);
    ck_assert_int_eq(send_letter('x', "1", 0), LMQ_SEND_SPOOLED);
    ck_assert(only_on_b || send_letter('y', "0", 0) == LMQ_SEND_OK);
    drain();
    ck_assert(has(0, only_on_b ? "" : "y") && has(1, "-x"));
}
END_TEST

START_TEST(a_group_that_is_retired_or_given_up_gets_no_keys)
{
    fill_cache();
    b_is_down = _i;
    registered = A;
    route_cache_dir = dir;
    open_client("localSpoolGiveUp", b_is_down ? "b" : "c");
    ck_assert_int_eq(send_letter('x', "1", 0), LMQ_SEND_OK);
    ck_assert(has(0, "x"));
}
END_TEST

int main(void)
{
    Suite *s = suite_create("spool_troubles");
    TCase *t = add_case(s, "all", setup, teardown);
    tcase_add_loop_test(t, the_replay_waits_for_a_broker_that_is_read_only, 0, 2);
    tcase_add_test(t, a_topic_that_is_read_only_holds_up_no_other);
    tcase_add_test(t, earlier_errors_do_not_shorten_the_wait_for_a_key_to_move);
    tcase_add_test(t, the_replay_waits_for_a_group_that_the_routes_have_closed);
    tcase_add_loop_test(t, a_send_to_a_full_topic_fails_at_once_with_the_remedy, 0, 2);
    tcase_add_test(t, a_send_without_a_queue_leaves_the_group_whose_topic_is_full);
    tcase_add_test(t, the_replay_waits_for_a_full_topic_whose_group_counts_as_up);
    tcase_add_loop_test(t, properties_that_no_broker_takes_are_not_spooled, 0, 2);
    tcase_add_test(t, the_spool_works_again_when_there_are_descriptors);
    tcase_add_loop_test(t, a_send_is_spooled_or_refused_whichever_open_fails, 0, 7);
    tcase_add_test(t, a_failed_open_lets_nothing_into_the_segment_of_an_earlier_owner);
    tcase_add_loop_test(t, records_are_handed_on_whichever_open_fails, 0, 13);
    tcase_add_test(t, a_nameserver_without_brokers_erases_no_route);
    tcase_add_loop_test(t, a_group_leaves_the_cache_only_when_it_is_not_down, 0, 4);
    tcase_add_test(t, a_running_client_keeps_a_down_group_in_the_cache);
    tcase_add_loop_test(t, a_new_client_keeps_a_key_with_its_down_group, 0, 2);
    tcase_add_loop_test(t, a_group_that_is_retired_or_given_up_gets_no_keys, 0, 2);
    return run_suite(s);
}
