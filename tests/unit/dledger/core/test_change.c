/* test_change.c - changing the members: when a leader may take each step, and who listens to strangers. */
#include "dledger/core/members.h"
#include "tests/unit/dledger/core/one.h"

static struct dl_members list; /* the newest that the leader has appended */

static enum dl_verdict ask_at(struct one *o, dl_peer_t add, uint16_t port, dl_peer_t remove)
{
    const struct dl_change change = {.add = add, .remove = remove, .address.port = port};
    one_step(o, (struct dl_event){.type = DL_EV_CHANGE, .change = &change});
    ck_assert(!o->up.append_members || o->up.verdict == DL_CHANGE_UNDER_WAY);
    if (o->up.append_members)
        list = *o->up.append_members;
    return o->up.verdict;
}

static enum dl_verdict ask(struct one *o, dl_peer_t add, dl_peer_t remove)
{
    return ask_at(o, add, (uint16_t)add, remove);
}

/* So many times: the leader and the peers in `who` ("23") have its whole log on disk, and a heartbeat passes. */
static void beats(struct one *o, uint32_t count, const char *who)
{
    for (uint32_t i = 0; i < count; i++) {
        dl_index_t last = one_view(o).last;
        one_log_durable(o, last);
        for (const char *p = who; *p; p++)
            one_ack(o, (dl_peer_t)(*p - '0'), DL_PUSH_COMPARE, o->now_ms, last, last);
        one_wake(o);
        if (o->up.append_members)
            list = *o->up.append_members;
    }
}

static struct one leader(void)
{
    struct one o = one_new((struct one_opts){.voters = 3});
    one_lead(&o, 3);
    beats(&o, 1, "23");
    return o;
}

START_TEST(nothing_changes_before_the_leader_has_committed_in_its_term)
{
    struct one o = one_new((struct one_opts){.voters = 3});
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_NOT_LEADER);
    one_lead(&o, 3);
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_NOT_NOW);
    beats(&o, 1, "2");
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_UNDER_WAY);
    one_free(&o);
}
END_TEST

START_TEST(one_change_at_a_time)
{
    struct one o = leader();
    ask(&o, 4, 3);
    ck_assert_int_eq(ask(&o, 0, 4), DL_CHANGE_NOT_NOW);
    beats(&o, 1, "23");
    ck_assert_int_eq(ask(&o, 5, 0), DL_CHANGE_ANOTHER);
    ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_ANOTHER);
    ck_assert_int_eq(ask(&o, 4, 3), DL_CHANGE_UNDER_WAY);
    ck_assert_ptr_null(o.up.append_members);
    ask(&o, 0, 4); /* given up: 3 stays */
    ck_assert_int_eq(ask(&o, 0, 4), DL_CHANGE_UNDER_WAY);
    beats(&o, 5, "23");
    ck_assert_int_eq(ask(&o, 0, 4), DL_CHANGE_DONE);
    ck_assert(list.count == 3 && list.leaving == DL_NOBODY);
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_ID_USED);
    one_free(&o);
}
END_TEST

START_TEST(a_learner_votes_when_it_keeps_up)
{
    struct one o = leader();
    ask(&o, 4, 0);
    beats(&o, 10, "2");
    for (int round = 0; round < 3; round++) { /* each takes it 400 ms */
        dl_index_t has = one_view(&o).last;
        one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 5});
        for (int i = 0; i < 8; i++) {
            one_ack(&o, 4, DL_PUSH_COMPARE, o.now_ms, has, has);
            beats(&o, 1, "2");
        }
    }
    ck_assert(!members_is_voter(&list, 4));
    beats(&o, 2, "24");
    ck_assert(members_is_voter(&list, 4));
    beats(&o, 1, "2"); /* two of four */
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_UNDER_WAY);
    beats(&o, 1, "24");
    ck_assert_int_eq(ask(&o, 4, 0), DL_CHANGE_DONE);
    one_free(&o);
}
END_TEST

START_TEST(a_learner_that_is_away_does_not_hold_up_another)
{
    struct one o = one_new((struct one_opts){.voters = 3});
    struct dl_members forced = {.count = 5, .id = {1, 2, 3, 4, 5}, .voter = {true, true, true}, .index = 1};
    dl_core_set_members(o.core, &forced);
    one_lead(&o, 3);
    list = forced;
    beats(&o, 20, "235");
    ck_assert(members_is_voter(&list, 5) && !members_is_voter(&list, 4));
    beats(&o, 20, "2345");
    ck_assert(members_is_voter(&list, 4));
    one_free(&o);
}
END_TEST

START_TEST(a_majority_that_is_well_must_be_left)
{
    struct one o = leader();
    beats(&o, 10, "2");
    ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_NO_MAJORITY);
    ck_assert_int_eq(ask(&o, 0, 1), DL_CHANGE_NO_MAJORITY);
    beats(&o, 1, "23");
    ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_UNDER_WAY);
    beats(&o, 10, "2"); /* 3 has failed in that moment */
    ck_assert_uint_eq(list.count, 3);
    beats(&o, 2, "3");
    ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_DONE);
    ask(&o, 0, 3);
    beats(&o, 2, "3");
    ck_assert_int_eq(ask(&o, 0, 1), DL_CHANGE_NO_MAJORITY); /* the last one */
    one_free(&o);
}
END_TEST

START_TEST(a_voter_leaves_when_those_who_stay_keep_up)
{
    struct one o = leader();
    ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_UNDER_WAY);
    for (int round = 0; round < 3; round++) { /* Each takes replica 3 400 ms. */
        dl_index_t has = one_view(&o).last;
        one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 5});
        for (int i = 0; i < 8; i++) {
            one_ack(&o, 3, DL_PUSH_COMPARE, o.now_ms, has, has);
            beats(&o, 1, "2");
        }
    }
    ck_assert_uint_eq(list.count, 3);
    for (int i = 0; i < 3 && list.count == 3; i++) { /* Now it lacks only the entries of one heartbeat. */
        dl_index_t has = one_view(&o).last;
        one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 5});
        one_ack(&o, 3, DL_PUSH_COMPARE, o.now_ms, has, has);
        beats(&o, 1, "2");
    }
    ck_assert_uint_eq(list.count, 2);
    one_free(&o);
}
END_TEST

START_TEST(a_removal_is_taken_back_and_a_silent_member_moves)
{
    struct one o = leader();
    ask(&o, 4, 0);
    beats(&o, 5, "234");
    ck_assert_int_eq(ask_at(&o, 4, 44, 0), DL_CHANGE_ID_USED);
    ck_assert_int_eq(ask_at(&o, 5, 4, 0), DL_CHANGE_ADDRESS_USED);
    ask(&o, 0, 4);
    for (dl_peer_t peer = 2; peer <= 4; peer++)
        one_ack(&o, peer, DL_PUSH_APPEND, o.now_ms, list.index, list.index);
    ask(&o, 4, 0);
    beats(&o, 10, "23");
    ck_assert_int_eq(ask_at(&o, 4, 44, 0), DL_CHANGE_UNDER_WAY);
    ck_assert(members_is_voter(&list, 4) && list.address[3].port == 44);
    one_free(&o);
}
END_TEST

/* Were the preferred leader given the lead back meanwhile, it would never leave. */
START_TEST(who_answers_lingers_until_clients_know_the_new_leader)
{
    for (int answers = 0; answers < 2; answers++) {
        struct one o = one_new((struct one_opts){.voters = 3, .preferred = 2, .linger_ms = 3000});
        one_lead(&o, 3);
        beats(&o, 1, "23");
        ask(&o, 0, 2);
        for (int i = 0; i < 50; i++) {
            beats(&o, 1, answers ? "23" : "3");
            ck_assert(!one_view(&o).transferring);
        }
        ck_assert_uint_eq(list.count, answers ? 3 : 2);
        beats(&o, 20, "23");
        ck_assert_int_eq(ask(&o, 0, 2), DL_CHANGE_DONE);
        one_free(&o);
    }
}
END_TEST

START_TEST(nobody_inherits_what_a_removed_one_had)
{
    struct one o = leader();
    ask(&o, 0, 2);
    dl_index_t has = 0;
    for (int round = 0; round < 2; round++) {
        has = one_view(&o).last;
        one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 5});
        one_ack(&o, 3, DL_PUSH_APPEND, o.now_ms, has, has);
        beats(&o, 1, "2");
    }
    ck_assert_uint_eq(list.count, 2);
    ck_assert_uint_eq(one_peer(&o, 3).match, has);
    one_free(&o);
}
END_TEST

START_TEST(nine_are_enough)
{
    struct one o = one_new((struct one_opts){.voters = DL_PEERS_MAX});
    one_lead(&o, DL_PEERS_MAX);
    beats(&o, 1, "2345");
    ck_assert_int_eq(ask(&o, 10, 0), DL_CHANGE_FULL);
    ck_assert_int_eq(ask(&o, 0, 10), DL_CHANGE_UNKNOWN);
    one_free(&o);
}
END_TEST

START_TEST(who_was_removed_ends_no_term_and_gives_no_lease)
{
    struct one o = leader();
    ask(&o, 0, 2);
    beats(&o, 2, "23");
    one_hear(&o, (struct dl_msg){.type = DL_MSG_PUSH_RSP, .from = 2, .term = 9});
    one_hear(&o, (struct dl_msg){.type = DL_MSG_VOTE_REQ, .from = 2, .term = 9});
    ck_assert(dl_core_lease_valid(o.core, o.now_ms));
    beats(&o, 6, "2");
    ck_assert(o.up.role == DL_LEADER && !dl_core_lease_valid(o.core, o.now_ms));
    one_free(&o);
}
END_TEST

START_TEST(a_learner_votes_for_a_stranger_who_is_ahead)
{
    struct one o = one_new((struct one_opts){.learners = 1, .self = 4});
    one_hear(&o, (struct dl_msg){.type = DL_MSG_VOTE_REQ,
                                 .from = 7,
                                 .to = 4,
                                 .term = 5,
                                 .vote_req = {.last_index = 9, .last_term = 1}});
    ck_assert_uint_eq(o.up.hard.vote, 7);
    one_free(&o);
}
END_TEST

START_TEST(a_newcomer_begins_no_group_and_helps_none_to_begin)
{
    struct one o = {.now_ms = 10000};
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.voters = 2});
    opts.newcomer = true;
    ck_assert_int_eq(
        dl_core_new(&opts, &(struct dl_core_start){.begin_index = 1, .now_ms = o.now_ms}, &o.core), 0);
    one_sleep(&o, 0);
    uint64_t life = one_said(&o, DL_MSG_HAVE_REQ, 2)->have_req.life;
    one_hear(&o, (struct dl_msg){.type = DL_MSG_HAVE_RSP, .from = 2, .have_rsp.life = life});
    one_hear(&o, (struct dl_msg){.type = DL_MSG_HAVE_REQ, .from = 2});
    ck_assert(!o.up.hard.joined && o.up.msg_count == 0);
    one_free(&o);
}
END_TEST

/* The group grew from replica 1, which has lost its disk since. It is being refilled when its leader goes. */
START_TEST(a_trusted_newcomer_does_not_lead_alone_by_a_list_of_long_ago)
{
    struct one o = {.now_ms = 10000};
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.voters = 1});
    struct dl_core_start start = {.begin_index = 1, .trust_empty = true, .now_ms = o.now_ms};
    opts.newcomer = true;
    ck_assert_int_eq(dl_core_new(&opts, &start, &o.core), 0);
    one_push(&o, 2, 5, 0, 0, 900, 2, (dl_term_t[]){1, 1});
    dl_core_set_members(o.core, &(struct dl_members){.index = 2, .count = 2, .id = {1, 2}, .voter = {true}});
    one_tick(&o, 2000);
    ck_assert(o.up.role == DL_FOLLOWER && o.up.term == 5);
    one_free(&o);
}
END_TEST

START_TEST(a_learner_gets_nothing_before_the_first_entry_is_committed)
{
    struct one first = one_new((struct one_opts){.voters = 3, .learners = 1});
    one_lead(&first, 3);
    one_log_durable(&first, 1);
    one_ack(&first, 2, DL_PUSH_COMPARE, first.now_ms, 0, 0);
    one_ack(&first, 4, DL_PUSH_COMPARE, first.now_ms, 0, 0);
    ck_assert_uint_eq(one_pushes(&first, 4, 1, 1), 0);
    ck_assert_uint_eq(one_pushes(&first, 2, 1, 1), 1);
    one_ack(&first, 2, DL_PUSH_APPEND, first.now_ms, 1, 1);
    ck_assert_uint_eq(one_pushes(&first, 4, 1, 1), 1);
    one_free(&first);
}
END_TEST

ONE_MAIN("change", nothing_changes_before_the_leader_has_committed_in_its_term, one_change_at_a_time,
         a_voter_leaves_when_those_who_stay_keep_up, a_learner_votes_when_it_keeps_up,
         a_learner_that_is_away_does_not_hold_up_another, a_majority_that_is_well_must_be_left,
         a_removal_is_taken_back_and_a_silent_member_moves, nine_are_enough,
         who_answers_lingers_until_clients_know_the_new_leader, nobody_inherits_what_a_removed_one_had,
         who_was_removed_ends_no_term_and_gives_no_lease, a_learner_votes_for_a_stranger_who_is_ahead,
         a_newcomer_begins_no_group_and_helps_none_to_begin,
         a_trusted_newcomer_does_not_lead_alone_by_a_list_of_long_ago,
         a_learner_gets_nothing_before_the_first_entry_is_committed)
