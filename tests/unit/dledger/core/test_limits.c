/* test_limits.c - both sides of the core's limits and deadlines, and the steps of a change that follow a deadline. */
#include "common/base/err.h"
#include "dledger/core/members.h"
#include "tests/lib/check_run.h"
#include "tests/unit/dledger/core/one.h"

#define NUMBER_MAX       (UINT64_C(1) << 62) /* of terms and indexes */
#define PUSH_ENTRIES_MAX (1u << 20)
#define STEP_MS          25u

static struct one o;
static struct dl_members list; /* the newest that the leader has appended */

static void stop(void)
{
    one_free(&o);
}

static void submit(uint32_t count)
{
    one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = count});
}

/* The leader and the peers in `who` ("23") have its whole log on disk. */
static void all_stored(const char *who)
{
    dl_index_t last = one_view(&o).last;
    one_log_durable(&o, last);
    for (; *who; who++)
        one_ack(&o, (dl_peer_t)(*who - '0'), DL_PUSH_COMPARE, o.now_ms, last, last);
}

static void pass(uint64_t ms, const char *who)
{
    for (; ms > 0; ms -= STEP_MS) {
        one_tick(&o, STEP_MS);
        if (o.up.append_members)
            list = *o.up.append_members;
        all_stored(who);
    }
}

static void lead(struct one_opts opts)
{
    o = one_new(opts);
    one_lead(&o, 3);
    all_stored("23");
}

/* Returns the time until the next transfer begins. */
static uint64_t await_transfer(void)
{
    uint64_t began_ms = o.now_ms;
    for (int wanted = 0; wanted <= 1; wanted++)
        while (one_view(&o).transferring != wanted && o.now_ms < began_ms + 100000)
            pass(STEP_MS, "23");
    return o.now_ms - began_ms;
}

/* ---- numbers ---- */

START_TEST(the_smallest_options_and_the_largest_log_are_accepted)
{
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.window_entries = 1, .window_bytes = 1});
    opts.heartbeat_ms = 1;
    opts.election_min_ms = 2;
    for (uint64_t over = 4; over-- > 0;) {
        struct dl_core_start start = {.hard.term = NUMBER_MAX + (over == 1),
                                      .begin_index = NUMBER_MAX,
                                      .begin_prev_term = NUMBER_MAX,
                                      .end_index = NUMBER_MAX + (over == 2),
                                      .commit = NUMBER_MAX,
                                      .runs = &(struct dl_term_run){NUMBER_MAX, NUMBER_MAX + (over == 3)},
                                      .run_count = 1};
        ck_assert_int_eq(dl_core_new(&opts, &start, &o.core), over ? ERR_INVALID : 0);
    }
}
END_TEST

START_TEST(no_term_follows_the_last_one)
{
    o = one_new((struct one_opts){0});
    one_push(&o, 2, NUMBER_MAX + 1, 0, 0, 0, 0, NULL);
    ck_assert_uint_eq(o.up.term, 0);
    one_push(&o, 2, NUMBER_MAX, 0, 0, 0, 0, NULL);
    one_hear(&o, (struct dl_msg){DL_MSG_TIMEOUT_NOW, 2, .term = NUMBER_MAX, .timeout_now = {o.now_ms}});
    one_tick(&o, 1000);
    ck_assert(o.up.term == NUMBER_MAX && o.up.role == DL_FOLLOWER);
    one_push(&o, 2, NUMBER_MAX, NUMBER_MAX + 1, 1, 0, 0, NULL);
    ck_assert_uint_eq(o.up.msg_count, 0);
    one_push(&o, 2, NUMBER_MAX, NUMBER_MAX, 1, 0, 0, NULL);
    ck_assert_uint_eq(o.up.msg_count, 1);
}
END_TEST

static enum dl_verdict change(dl_peer_t add, dl_peer_t remove)
{
    const struct dl_change wanted = {.add = add, .remove = remove, .address.port = (uint16_t)add};
    one_step(&o, (struct dl_event){.type = DL_EV_CHANGE, .change = &wanted});
    if (o.up.append_members)
        list = *o.up.append_members;
    return o.up.verdict;
}

START_TEST(no_entry_follows_the_last_one)
{
    lead((struct one_opts){
        .hard.term = 1, .begin = NUMBER_MAX - 2, .begin_prev_term = 1, .commit = NUMBER_MAX - 3});
    submit(3);
    ck_assert(o.up.refused);
    submit(2);
    ck_assert(o.up.append_last == NUMBER_MAX && change(4, DL_NOBODY) == DL_CHANGE_NOT_NOW);
}
END_TEST

/* ---- pushes ---- */

START_TEST(one_push_may_bring_many_terms)
{
    dl_term_t terms[300];
    o = one_new((struct one_opts){0});
    for (dl_index_t prev = 0; prev < 3000; prev += 300) {
        for (uint32_t i = 0; i < 300; i++)
            terms[i] = prev + i + 1;
        one_push(&o, 2, 5000, prev, prev, 0, 300, terms);
        one_log_durable(&o, prev + 300);
        const struct dl_push_rsp *rsp = &one_said(&o, DL_MSG_PUSH_RSP, 2)->push_rsp;
        ck_assert(rsp->agreed == prev + 300 && rsp->agreed_term == prev + 300);
    }
    for (dl_index_t index = 1; index <= 3000; index++)
        ENSURE(dl_core_term_at(o.core, index) == index);
}
END_TEST

START_TEST(a_push_has_a_million_entries_at_most)
{
    static dl_term_t terms[PUSH_ENTRIES_MAX + 1];
    struct dl_msg msg;
    lead((struct one_opts){.window_entries = 2 * PUSH_ENTRIES_MAX});
    while (one_view(&o).last < 2 * PUSH_ENTRIES_MAX)
        submit(DL_SUBMIT_MAX);
    ck_assert(dl_core_push_begin(o.core, 2, o.now_ms + 7, &msg) && msg.push_req.sent_ms == o.now_ms + 7);
    ck_assert_uint_eq(msg.push_req.last, 1 + PUSH_ENTRIES_MAX);
    ck_assert(!dl_core_push_begin(o.core, 1, o.now_ms, &msg) &&
              !dl_core_push_begin(o.core, 4, o.now_ms, &msg));
    for (uint32_t i = 0; i <= PUSH_ENTRIES_MAX; i++)
        terms[i] = 2;
    dl_index_t last = one_view(&o).last;
    one_push(&o, 2, 2, last, 1, 0, PUSH_ENTRIES_MAX + 1, terms);
    ck_assert_int_eq(o.up.role, DL_LEADER);
    one_push(&o, 2, 2, last, 1, 0, PUSH_ENTRIES_MAX, terms);
    ck_assert_uint_eq(o.up.append_last, last + PUSH_ENTRIES_MAX);
}
END_TEST

START_TEST(a_window_is_full_at_its_last_byte)
{
    lead((struct one_opts){.window_bytes = 300});
    submit(10);
    ck_assert(one_pushes(&o, 2, 1, 100) == 3 && one_pushes(&o, 3, 1, 299) == 2);
    struct dl_peer_view own = one_peer(&o, 1);
    ck_assert(own.match == 1 && own.next == 12 && own.last_ack_ms == o.now_ms && own.inflight_bytes == 0);
}
END_TEST

START_TEST(entries_whose_terms_fall_are_not_taken)
{
    o = one_new((struct one_opts){.hard.term = 3, .terms = (dl_term_t[]){1, 3}, .count = 2, .commit = 2});
    one_push(&o, 2, 3, 1, 1, 3, 2, (dl_term_t[]){2, 2});
    ck_assert(o.up.append_first == 0 && o.up.msg_count == 0);
}
END_TEST

START_TEST(a_push_that_conflicts_waits_for_the_disk_without_an_answer)
{
    o = one_new((struct one_opts){0});
    one_push(&o, 2, 1, 0, 0, 0, 3, (dl_term_t[]){1, 1, 1});
    one_log_durable(&o, 2);
    one_push(&o, 3, 2, 1, 1, 1, 1, (dl_term_t[]){2});
    ck_assert(o.up.truncate_from == 0 && o.up.msg_count == 0);
}
END_TEST

static const struct dl_push_req *next_push_to(dl_peer_t peer)
{
    one_wake(&o);
    const struct dl_msg *msg = one_said(&o, DL_MSG_PUSH_REQ, peer);
    return msg ? &msg->push_req : NULL;
}

START_TEST(a_trimmed_log_still_knows_the_entry_before_its_first)
{
    lead((struct one_opts){0});
    submit(3);
    all_stored("2");
    one_ack(&o, 3, DL_PUSH_APPEND, o.now_ms, 2, 2);
    dl_core_trim(o.core, 1);
    dl_core_trim(o.core, 2);
    const struct dl_push_req *push = next_push_to(3);
    ck_assert(push->push == DL_PUSH_COMMIT && push->prev_index == 2 && push->begin == 3);
    dl_core_trim(o.core, 3);
    push = next_push_to(3);
    ck_assert(push->push == DL_PUSH_COMPARE && push->prev_index == 3 && push->begin == 4);

    const struct dl_push_rsp foreign = {.push = DL_PUSH_COMPARE, .agreed = 3, .agreed_term = 7};
    one_hear(&o, (struct dl_msg){DL_MSG_PUSH_RSP, 3, .term = 1, .push_rsp = foreign});
    ck_assert(o.up.foreign == 3 && !next_push_to(3) && one_said(&o, DL_MSG_PUSH_REQ, 2) &&
              o.up.msg_count == 1);
}
END_TEST

/* ---- elections and leases ---- */

START_TEST(a_candidate_has_a_whole_timeout_and_ignores_its_equals)
{
    o = one_new((struct one_opts){.hard.term = 1});
    one_stand(&o);
    one_tick(&o, 299);
    one_vote(&o, 2, true);
    ck_assert(!one_said(&o, DL_MSG_VOTE_REQ, 2)->vote_req.transfer);
    one_hard_durable(&o);
    one_hear(&o, (struct dl_msg){DL_MSG_VOTE_RSP, 3, .term = 2});
    one_hear(&o, (struct dl_msg){DL_MSG_VOTE_REQ, 3, .term = 2});
    one_tick(&o, 299);
    one_vote(&o, 2, false);
    ck_assert(o.up.role == DL_LEADER && o.up.wake_ms == o.now_ms + 50);
}
END_TEST

START_TEST(a_request_to_take_over_holds_until_a_later_push)
{
    o = one_new((struct one_opts){0});
    one_push(&o, 2, 1, 0, 0, 0, 0, NULL);
    one_hear(&o, (struct dl_msg){DL_MSG_TIMEOUT_NOW, 2, .term = 1, .timeout_now = {o.now_ms - (uint64_t)_i}});
    ck_assert_int_eq(o.up.role, _i ? DL_FOLLOWER : DL_CANDIDATE);
}
END_TEST

START_TEST(a_push_from_the_moment_of_a_lost_connection_gives_no_lease)
{
    lead((struct one_opts){0});
    for (dl_peer_t peer = 2; peer <= 3; peer++)
        one_step(&o, (struct dl_event){.type = DL_EV_PUSH_UNSENT, .peer = peer});
    all_stored("2");
    ck_assert(!dl_core_lease_valid(o.core, o.now_ms));
    pass(STEP_MS, "2");
    ck_assert(dl_core_lease_valid(o.core, o.now_ms));
}
END_TEST

START_TEST(a_long_silence_is_remembered_for_two_periods)
{
    o = one_new((struct one_opts){.hard.term = 1});
    one_push(&o, 2, 1, 0, 0, 0, 0, NULL);
    one_tick(&o, 150);
    while (o.now_ms < 119950 + 50 * (uint64_t)_i) {
        one_tick(&o, 50);
        one_push(&o, 2, 1, 0, 0, 0, 0, NULL);
    }
    one_tick(&o, 599);
    one_hear(&o, (struct dl_msg){DL_MSG_VOTE_REQ, 3, .term = 2});
    ck_assert(one_said(&o, DL_MSG_VOTE_RSP, 3)->vote_rsp.granted == (bool)_i);
}
END_TEST

/* ---- the preferred leader ---- */

START_TEST(the_wait_for_the_preferred_leader_doubles_up_to_a_limit)
{
    lead((struct one_opts){.preferred = 2});
    for (uint64_t wait_ms = 1200; wait_ms <= 38400; wait_ms *= 2)
        ck_assert_uint_eq(await_transfer(), wait_ms);
    ck_assert_uint_eq(await_transfer(), 38400);
}
END_TEST

START_TEST(a_later_term_remembers_that_wait_for_a_while)
{
    lead((struct one_opts){.preferred = 2});
    await_transfer();
    uint64_t forgotten_ms = o.now_ms + 128 * 600;
    one_hear(&o, (struct dl_msg){DL_MSG_PUSH_RSP, 2, .term = 2});
    one_stand(&o);
    one_vote(&o, 2, true);
    one_hard_durable(&o);
    o.now_ms = forgotten_ms - 1 + (uint64_t)_i;
    one_vote(&o, 2, false);
    all_stored("23");
    ck_assert_uint_eq(await_transfer(), _i ? 1200 : 2400);
}
END_TEST

START_TEST(the_preferred_leader_may_lack_1024_entries)
{
    uint32_t lag = 1024 + (uint32_t)_i;
    lead((struct one_opts){.preferred = 2});
    submit(lag);
    for (uint64_t ms = 0; ms < 1200; ms += STEP_MS) {
        submit(1);
        one_ack(&o, 2, DL_PUSH_APPEND, o.now_ms, one_view(&o).last - lag, one_view(&o).last - lag);
        pass(STEP_MS, "3");
    }
    ck_assert(one_view(&o).transferring == !_i);
}
END_TEST

/* ---- changes of members ---- */

START_TEST(a_removal_from_the_middle_leaves_the_others_as_they_were)
{
    lead((struct one_opts){0});
    struct dl_members first = one_core_opts(&(struct one_opts){0}).members;
    ck_assert(change(4, DL_NOBODY) == DL_CHANGE_UNDER_WAY && list.origin == members_origin(&first));
    all_stored("23");
    ck_assert_int_eq(change(DL_NOBODY, 2), DL_CHANGE_ANOTHER);
    pass(200, "234");
    ck_assert_int_eq(change(DL_NOBODY, 2), DL_CHANGE_UNDER_WAY);
    pass(200, "234");
    ck_assert(list.count == 3 && list.id[2] == 4 && list.address[2].port == 4 && list.address[1].port == 0);
    ck_assert_int_eq(change(5, DL_NOBODY), DL_CHANGE_UNDER_WAY);
    ck_assert(list.voter[2] && !list.voter[3] && list.origin == members_origin(&first));
}
END_TEST

START_TEST(a_replica_that_was_alone_names_its_present_address)
{
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.voters = 1});
    struct dl_members old = opts.members;
    old.index = 1;
    opts.members.address[0].port = 77;
    struct dl_core_start start = {{.term = 1, .joined = true},
                                  .begin_index = 2,
                                  .begin_prev_term = 1,
                                  .end_index = 1,
                                  .commit = 1,
                                  .members = &old};
    ck_assert_int_eq(dl_core_new(&opts, &start, &o.core), 0);
    one_sleep(&o, 0);
    one_hard_durable(&o);
    all_stored("");
    ck_assert(change(2, DL_NOBODY) == DL_CHANGE_UNDER_WAY && list.address[0].port == 77);
}
END_TEST

START_TEST(a_leader_that_is_leaving_hands_over_and_pauses_after_a_failure)
{
    lead((struct one_opts){0});
    ck_assert_int_eq(change(DL_NOBODY, 1), DL_CHANGE_UNDER_WAY);
    ck_assert_uint_eq(await_transfer(), 50);
    ck_assert_uint_eq(await_transfer(), 600 + 1200);
}
END_TEST

START_TEST(a_member_that_answers_lingers_for_the_set_time)
{
    lead((struct one_opts){.linger_ms = 500});
    change(DL_NOBODY, 3);
    pass(500 - STEP_MS, "23");
    ck_assert_uint_eq(list.count, 3);
    pass(STEP_MS, "23");
    ck_assert_uint_eq(list.count, 2);
}
END_TEST

START_TEST(a_learner_must_finish_a_round_within_an_election_timeout)
{
    lead((struct one_opts){0});
    change(4, DL_NOBODY);
    all_stored("234");
    submit(1);
    pass(250 + 50 * (uint64_t)_i, "23"); /* The round begins with the first heartbeat. */
    all_stored("4");
    pass(50, "234");
    ck_assert(list.voter[3] == !_i);
}
END_TEST

/* _i: whether the empty store says that it has joined, because an operator trusts it. */
START_TEST(an_empty_store_gets_one_copy_of_the_list)
{
    lead((struct one_opts){0});
    change(4, DL_NOBODY);
    pass(200, "234");
    dl_index_t last = one_view(&o).last;
    struct dl_msg empty = {
        DL_MSG_PUSH_RSP, 3, .term = 1,
        .push_rsp = {DL_PUSH_COMPARE, o.now_ms, .joined = _i, .life = !_i, .success = true}};
    for (int i = 0; i < 3; i++) {
        one_hear(&o, empty);
        pass(50, "24");
    }
    ck_assert(one_view(&o).last == last + 1 && list.index == last + 1 && list.count == 4);
}
END_TEST

int main(void)
{
    Suite *suite = suite_create("limits");
    TCase *t = add_case(suite, "limits", NULL, stop);
    tcase_add_test(t, the_smallest_options_and_the_largest_log_are_accepted);
    tcase_add_test(t, no_term_follows_the_last_one);
    tcase_add_test(t, no_entry_follows_the_last_one);
    tcase_add_test(t, one_push_may_bring_many_terms);
    tcase_add_test(t, a_push_has_a_million_entries_at_most);
    tcase_add_test(t, a_window_is_full_at_its_last_byte);
    tcase_add_test(t, entries_whose_terms_fall_are_not_taken);
    tcase_add_test(t, a_push_that_conflicts_waits_for_the_disk_without_an_answer);
    tcase_add_test(t, a_trimmed_log_still_knows_the_entry_before_its_first);
    tcase_add_test(t, a_candidate_has_a_whole_timeout_and_ignores_its_equals);
    tcase_add_loop_test(t, a_request_to_take_over_holds_until_a_later_push, 0, 2);
    tcase_add_test(t, a_push_from_the_moment_of_a_lost_connection_gives_no_lease);
    tcase_add_loop_test(t, a_long_silence_is_remembered_for_two_periods, 0, 2);
    tcase_add_test(t, the_wait_for_the_preferred_leader_doubles_up_to_a_limit);
    tcase_add_loop_test(t, a_later_term_remembers_that_wait_for_a_while, 0, 2);
    tcase_add_loop_test(t, the_preferred_leader_may_lack_1024_entries, 0, 2);
    tcase_add_test(t, a_removal_from_the_middle_leaves_the_others_as_they_were);
    tcase_add_test(t, a_replica_that_was_alone_names_its_present_address);
    tcase_add_test(t, a_leader_that_is_leaving_hands_over_and_pauses_after_a_failure);
    tcase_add_test(t, a_member_that_answers_lingers_for_the_set_time);
    tcase_add_loop_test(t, a_learner_must_finish_a_round_within_an_election_timeout, 0, 2);
    tcase_add_loop_test(t, an_empty_store_gets_one_copy_of_the_list, 0, 2);
    return run_suite(suite);
}
