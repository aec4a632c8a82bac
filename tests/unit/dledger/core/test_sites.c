/* Ranks, standbys, switches and promotions, with six cores: the east is 1 to 3, and the west 4 to 6. */
#include "dledger/core/epoch.h"
#include "dledger/core/members.h"
#include "tests/unit/dledger/core/few.h"

#define LISTS_MAX 64u
#define WALL_MS   UINT64_C(1800000000000)

static const struct dl_site east = {{1, 2, 3}}, west = {{4, 5, 6}};
static struct few f;
static struct {
    struct dl_members members;
    dl_term_t term;
} lists[LISTS_MAX];
static uint32_t list_count;
static const struct dl_members *list_at[FEW_MAX + 1];

/* Does the node's part: a core goes by the newest list of its log. */
static void follow_lists(struct few *few, dl_peer_t id, const struct dl_update *update)
{
    if (update->append_members) {
        ck_assert_uint_lt(list_count, LISTS_MAX);
        lists[list_count].members = *update->append_members;
        lists[list_count++].term = update->append_term;
    }
    for (uint32_t i = list_count; i-- > 0;) {
        if (dl_core_term_at(few->core[id], lists[i].members.index) != lists[i].term)
            continue;
        list_at[id] = &lists[i].members;
        dl_core_set_members(few->core[id], list_at[id]);
        return;
    }
}

static void fetch(dl_peer_t id, dl_peer_t from)
{
    dl_index_t has = few_view(&f, id).commit, last = few_view(&f, from).commit;
    dl_term_t terms[FEW_LOG_MAX];
    if (last <= has || f.cut[from][id])
        return;
    for (dl_index_t i = has + 1; i <= last; i++)
        terms[i - has - 1] = dl_core_term_at(f.core[from], i);
    struct dl_msg msg = {.type = DL_MSG_PUSH_REQ,
                         .term = few_view(&f, from).term,
                         .promoted = list_at[from] ? list_at[from]->promotion.term : 0,
                         .push_req = {.push = DL_PUSH_APPEND,
                                      .prev_index = has,
                                      .prev_term = dl_core_term_at(f.core[id], has),
                                      .first = has + 1,
                                      .last = last}};
    few_step(&f, id, (struct dl_event){.type = DL_EV_FETCHED, .msg = &msg, .terms = terms});
}

static void run(uint64_t ms)
{
    for (uint64_t done = 0; done < ms; done += 10) {
        few_run(&f, 10);
        for (dl_peer_t id = 1; id <= f.count; id++)
            if (few_view(&f, id).source.peer != DL_NOBODY)
                fetch(id, few_view(&f, id).source.peer);
    }
}

static enum dl_verdict ask(dl_peer_t id, enum dl_event_type type, const struct dl_site *site)
{
    struct dl_update update;
    struct dl_event event = {.type = type, .site = site, .wall_ms = WALL_MS, .now_ms = f.now_ms};
    dl_core_step(f.core[id], &event, &update);
    few_carry_out(&f, id, &update);
    return update.verdict;
}

static void switch_to(const struct dl_site *site)
{
    for (int round = 0; ask(few_leader(&f), DL_EV_SWITCH, site) != DL_CHANGE_DONE; round++) {
        ck_assert_int_lt(round, 50);
        run(100);
    }
    run(200);
}

static void cut_between(const struct dl_site *a, const struct dl_site *b, bool cut)
{
    for (uint32_t i = 0; i < DL_PEERS_MAX; i++)
        for (uint32_t k = 0; k < DL_PEERS_MAX; k++)
            if (a->id[i] != DL_NOBODY && b->id[k] != DL_NOBODY)
                few_cut(&f, a->id[i], b->id[k], cut);
}

static void isolate(dl_peer_t id, bool cut)
{
    cut_between(&(struct dl_site){{id}}, &(struct dl_site){{1, 2, 3, 4, 5, 6}}, cut);
}

static void begin(void)
{
    few_init(&f, 6, 1);
    f.on_step = follow_lists;
    run(1000);
    switch_to(&east);
}

static bool votes_only(const struct dl_site *site)
{
    const struct dl_members *list = list_at[few_leader(&f)];
    for (uint32_t slot = 0; slot < list->count; slot++)
        if (list->voter[slot] != dl_site_has(site, list->id[slot]) ||
            list->standby[slot] == list->voter[slot])
            return false;
    return dl_site_has(site, few_leader(&f));
}

static void begin_with_ranks(enum dl_rank first, enum dl_rank second, enum dl_rank third)
{
    few_init(&f, 3, 1);
    f.rank[1] = first, f.rank[2] = second, f.rank[3] = third;
    for (dl_peer_t id = 1; id <= 3; id++)
        few_start_blank(&f, id);
    run(3000);
}

START_TEST(the_preferred_rank_leads_and_the_barred_one_does_not)
{
    begin_with_ranks(DL_RANK_BARRED, DL_RANK_NORMAL, DL_RANK_PREFERRED);
    ck_assert_uint_eq(few_leader(&f), 3);
    few_step(&f, 3, (struct dl_event){.type = DL_EV_TRANSFER, .peer = 1});
    ck_assert(f.up[3].refused);
    isolate(3, true);
    run(3000);
    ck_assert_uint_eq(few_leader(&f), 2);
    few_free(&f);
}
END_TEST

START_TEST(a_barred_replica_with_the_only_complete_log_wins_and_hands_over)
{
    begin_with_ranks(DL_RANK_BARRED, DL_RANK_NORMAL, DL_RANK_PREFERRED);
    few_cut(&f, 2, 3, true);
    few_submit(&f, 3);
    dl_index_t committed = few_view(&f, 3).commit;
    ck_assert_uint_gt(committed, few_view(&f, 2).last);
    isolate(3, true);
    run(2500);
    ck_assert_uint_eq(few_leader(&f), 2);
    ck_assert_uint_gt(few_view(&f, 2).commit, committed);
    few_free(&f);
}
END_TEST

static dl_peer_t find_relay(void)
{
    dl_peer_t relay = 4;
    while (few_view(&f, relay).source.is_standby)
        relay++;
    return relay;
}

static uint32_t count_far_sources(void)
{
    uint32_t count = 0;
    for (dl_peer_t id = 4; id <= 6; id++)
        count += !f.cut[id][1] && dl_site_has(&east, few_view(&f, id).source.peer);
    return count;
}

START_TEST(one_standby_fetches_across_the_distance_and_another_takes_its_place)
{
    begin();
    ck_assert(votes_only(&east));
    ck_assert_uint_eq(count_far_sources(), 1);
    dl_peer_t relay = find_relay();
    ck_assert_uint_ne(few_view(&f, relay).source.peer, few_leader(&f));
    isolate(relay, true);
    few_submit(&f, few_leader(&f));
    run(2000);
    ck_assert_uint_eq(count_far_sources(), 1);
    for (dl_peer_t id = 4; id <= 6; id++)
        ck_assert(id == relay || few_view(&f, id).commit == few_view(&f, few_leader(&f)).commit);
    few_free(&f);
}
END_TEST

START_TEST(standbys_count_in_no_majority_and_never_elect_by_themselves)
{
    begin();
    dl_peer_t leader = few_leader(&f);
    dl_index_t commit = few_view(&f, leader).commit;
    for (dl_peer_t id = 1; id <= 3; id++)
        if (id != leader)
            isolate(id, true);
    few_submit(&f, leader);
    run(10000);
    ck_assert_uint_eq(few_leader(&f), DL_NOBODY);
    for (dl_peer_t id = 1; id <= 6; id++)
        ck_assert_uint_le(few_view(&f, id).commit, commit);
    ck_assert_uint_eq(few_view(&f, 4).last, commit);
    few_free(&f);
}
END_TEST

START_TEST(a_switch_outlives_its_leader_and_can_be_turned_back)
{
    begin();
    dl_peer_t leader = few_leader(&f);
    ck_assert_int_eq(ask(leader, DL_EV_SWITCH, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    leader = few_leader(&f) != DL_NOBODY ? few_leader(&f) : leader;
    isolate(leader, true);
    run(4000);
    isolate(leader, false);
    run(4000);
    ck_assert(votes_only(&west));
    ck_assert_int_eq(ask(few_leader(&f), DL_EV_SWITCH, &east), DL_CHANGE_UNDER_WAY);
    run(150);
    switch_to(&west);
    ck_assert(votes_only(&west));
    ck_assert_uint_eq(dl_epoch_of(few_view(&f, 4).term), 0);
    few_free(&f);
}
END_TEST

START_TEST(a_switch_needs_a_majority_of_the_new_site)
{
    begin();
    isolate(4, true);
    isolate(5, true);
    run(1000);
    ck_assert_int_eq(ask(few_leader(&f), DL_EV_SWITCH, &west), DL_CHANGE_NO_MAJORITY);
    ck_assert_int_eq(ask(few_leader(&f), DL_EV_SWITCH, &(struct dl_site){{4, 7}}), DL_CHANGE_BAD_SITE);
    ck_assert_int_eq(ask(few_leader(&f), DL_EV_SWITCH, &(struct dl_site){0}), DL_CHANGE_BAD_SITE);
    isolate(5, false);
    run(1000);
    ck_assert_int_eq(ask(few_leader(&f), DL_EV_SWITCH, &west), DL_CHANGE_UNDER_WAY);
    run(3000);
    ck_assert(dl_site_has(&west, few_leader(&f)));
    isolate(4, false);
    run(2000);
    ck_assert(votes_only(&west));
    few_free(&f);
}
END_TEST

START_TEST(a_promotion_is_refused_while_a_majority_of_the_site_hears_a_leader)
{
    begin();
    dl_term_t term = few_view(&f, 4).term;
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &west), DL_CHANGE_HAS_LEADER);
    cut_between(&east, &(struct dl_site){{4}}, true);
    run(3000);
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &east), DL_CHANGE_BAD_SITE);
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(3000);
    ck_assert(votes_only(&east));
    ck_assert_uint_eq(few_view(&f, 4).term, term);
    few_free(&f);
}
END_TEST

/* Returns the leader of the east, which has committed an entry that the west lacks. */
static dl_peer_t split_and_promote(void)
{
    begin();
    dl_peer_t old = few_leader(&f);
    struct dl_log_end shared = {few_view(&f, old).last_term, few_view(&f, old).last};
    cut_between(&east, &west, true);
    few_submit(&f, old);
    run(2000);
    ck_assert_int_eq(ask(5, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    ck_assert(votes_only(&west));
    ck_assert_uint_gt(dl_epoch_of(few_view(&f, 5).term), 0);
    ck_assert_uint_eq(dl_core_promotion(f.core[6])->base.index, shared.index);
    ck_assert_uint_eq(dl_core_promotion(f.core[6])->base.term, shared.term);
    ck_assert_int_eq(few_view(&f, old).role, DL_LEADER);
    return old;
}

static void assert_east_is_fenced(dl_index_t last)
{
    for (dl_peer_t id = 1; id <= 3; id++) {
        ck_assert(few_view(&f, id).superseded && dl_core_is_passive(f.core[id]));
        ck_assert_uint_eq(few_view(&f, id).leader, DL_NOBODY);
        ck_assert_uint_eq(few_view(&f, id).last, last);
        ck_assert_uint_eq(dl_epoch_of(few_view(&f, id).last_term), 0);
    }
}

START_TEST(one_contact_fences_the_whole_old_site_which_keeps_its_log)
{
    dl_peer_t old = split_and_promote(), follower = old % 3 + 1;
    dl_index_t last = few_view(&f, old).last;
    dl_term_t term = few_view(&f, 5).term;
    few_cut(&f, follower, 6, false);
    few_step(&f, 6, (struct dl_event){.type = DL_EV_PEER_UP, .peer = follower});
    few_deliver(&f);
    assert_east_is_fenced(last);
    cut_between(&east, &west, false);
    run(5000);
    assert_east_is_fenced(last);
    ck_assert_uint_eq(few_view(&f, 5).term, term);
    ck_assert_int_eq(ask(old, DL_EV_PROMOTE, &east), DL_CHANGE_UNFIT);
    few_free(&f);
}
END_TEST

START_TEST(a_nameserver_fences_it_too)
{
    dl_peer_t old = split_and_promote();
    few_step(&f, old, (struct dl_event){.type = DL_EV_PROMOTION, .promotion = dl_core_promotion(f.core[5])});
    few_deliver(&f);
    assert_east_is_fenced(few_view(&f, old).last);
    few_free(&f);
}
END_TEST

START_TEST(no_term_of_the_old_site_deposes_the_new_one)
{
    dl_peer_t old = split_and_promote();
    dl_term_t term = few_view(&f, 5).term, later = term + 5 * DL_EPOCH_TERMS;
    struct dl_msg push = {
        .type = DL_MSG_PUSH_REQ, .from = old, .to = 5, .term = later, .push_req.push = DL_PUSH_COMMIT};
    struct dl_msg vote = {
        .type = DL_MSG_VOTE_REQ,
        .from = old,
        .to = 6,
        .term = later,
        .vote_req = {.last_index = 99, .last_term = later, .transfer = true, .handover_ends_ms = UINT64_MAX}};
    few_step(&f, 5, (struct dl_event){.type = DL_EV_MESSAGE, .msg = &push});
    few_step(&f, 6, (struct dl_event){.type = DL_EV_MESSAGE, .msg = &vote});
    ck_assert_int_eq(few_view(&f, 5).role, DL_LEADER);
    ck_assert_uint_eq(few_view(&f, 6).term, term);
    few_free(&f);
}
END_TEST

START_TEST(a_promotion_whose_winner_is_lost_is_made_again)
{
    begin();
    cut_between(&east, &west, true);
    run(2000);
    f.late_type = DL_MSG_PUSH_REQ, f.late_from = 4, f.late_to = 5;
    few_cut(&f, 4, 6, true);
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    few_deliver(&f);
    ck_assert_int_eq(few_view(&f, 4).role, DL_LEADER);
    isolate(4, true);
    run(3000);
    ck_assert_int_eq(ask(5, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    cut_between(&west, &west, false);
    run(2000);
    ck_assert(votes_only(&west));
    ck_assert(!few_view(&f, 4).superseded);
    ck_assert_uint_eq(few_view(&f, 4).commit, few_view(&f, 5).commit);
    ck_assert_uint_eq(few_view(&f, 4).last_term, few_view(&f, 5).last_term);
    few_free(&f);
}
END_TEST

START_TEST(a_fenced_replica_goes_by_a_later_promotion_that_keeps_less)
{
    begin();
    dl_peer_t old = few_leader(&f);
    cut_between(&east, &west, true);
    few_submit(&f, old);
    f.cut[old][4] = false;
    fetch(4, old);
    f.cut[old][4] = true;
    cut_between(&east, &east, true);
    isolate(4, true);
    run(2000);
    isolate(4, false);
    f.late_type = DL_MSG_PUSH_REQ, f.late_from = 4, f.late_to = 5;
    few_cut(&f, 4, 6, true);
    cut_between(&(struct dl_site){{old}}, &west, false);
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    few_deliver(&f);
    ck_assert(few_view(&f, old).superseded);
    isolate(4, true);
    run(3000);
    ck_assert_int_eq(ask(5, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    ck_assert(votes_only(&west) && few_view(&f, old).superseded);
    ck_assert_uint_lt(dl_core_promotion(f.core[5])->base.index, few_view(&f, old).commit);
    ck_assert_uint_eq(dl_core_promotion(f.core[old])->base.index, dl_core_promotion(f.core[5])->base.index);
    few_free(&f);
}
END_TEST

START_TEST(of_two_promotions_in_one_second_only_one_stays)
{
    begin();
    cut_between(&east, &west, true);
    cut_between(&east, &east, true);
    run(3000);
    ck_assert_int_eq(ask(5, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    ck_assert_int_eq(ask(1, DL_EV_PROMOTE, &(struct dl_site){{1}}), DL_CHANGE_UNDER_WAY);
    run(500);
    cut_between(&east, &west, false);
    few_step(&f, 5, (struct dl_event){.type = DL_EV_PEER_UP, .peer = 1});
    few_step(&f, 1, (struct dl_event){.type = DL_EV_PEER_UP, .peer = 5});
    run(5000);
    ck_assert_msg(!(dl_core_lease_valid(f.core[1], f.now_ms) && dl_core_lease_valid(f.core[5], f.now_ms)),
                  "two leaders");
    few_free(&f);
}
END_TEST

START_TEST(a_standby_takes_nothing_from_the_old_site_after_its_promotion)
{
    dl_peer_t old = split_and_promote();
    for (int i = 0; i < 5; i++)
        few_submit(&f, old);
    dl_index_t last = few_view(&f, 6).last;
    f.cut[old][6] = false;
    fetch(6, old);
    ck_assert_uint_eq(few_view(&f, 6).last, last);
    few_free(&f);
}
END_TEST

START_TEST(a_later_promotion_does_not_move_the_base_of_a_superseded_replica)
{
    dl_peer_t old = split_and_promote();
    struct dl_promotion first = *dl_core_promotion(f.core[5]);
    struct dl_promotion second = {
        .term = first.term + DL_EPOCH_TERMS, .base = {first.term, first.base.index + 50}, .site = {{5, 6}}};
    few_step(&f, old, (struct dl_event){.type = DL_EV_PROMOTION, .promotion = &first});
    few_step(&f, old, (struct dl_event){.type = DL_EV_PROMOTION, .promotion = &second});
    ck_assert_uint_eq(dl_core_promotion(f.core[old])->base.index, first.base.index);
    few_free(&f);
}
END_TEST

START_TEST(a_replica_that_has_just_started_refuses_a_promotion)
{
    struct one o = one_new((struct one_opts){.hard.term = 1, .terms = (dl_term_t[]){1}, .count = 1});
    one_step(&o,
             (struct dl_event){.type = DL_EV_PROMOTE, .site = &(struct dl_site){{1}}, .wall_ms = WALL_MS});
    ck_assert_int_eq(o.up.verdict, DL_CHANGE_HAS_LEADER);
    one_free(&o);
}
END_TEST

START_TEST(a_standby_that_has_lost_its_disk_has_no_vote_in_a_promotion)
{
    begin();
    cut_between(&east, &west, true);
    isolate(6, true);
    few_start_blank(&f, 5);
    run(2000);
    ck_assert_int_eq(ask(4, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    ck_assert_int_ne(few_view(&f, 4).role, DL_LEADER);
    few_free(&f);
}
END_TEST

static enum dl_verdict ask_to_remove(dl_peer_t peer)
{
    struct dl_update update;
    struct dl_event event = {
        .type = DL_EV_CHANGE, .change = &(struct dl_change){.remove = peer}, .now_ms = f.now_ms};
    dl_peer_t leader = few_leader(&f);
    dl_core_step(f.core[leader], &event, &update);
    few_carry_out(&f, leader, &update);
    return update.verdict;
}

/* The leader is to leave, and stays because its hand-overs do not arrive. Returns its id. */
static dl_peer_t begin_a_removal_that_hangs(void)
{
    begin();
    dl_peer_t leader = few_leader(&f);
    f.late_type = DL_MSG_TIMEOUT_NOW, f.late_from = leader, f.late_to = leader == 1 ? 2 : 1;
    ck_assert_int_eq(ask_to_remove(leader), DL_CHANGE_UNDER_WAY);
    run(1500);
    ck_assert(few_leader(&f) == leader && !few_view(&f, leader).transferring);
    ck_assert_uint_eq(list_at[5]->leaving, leader);
    return leader;
}

START_TEST(a_removal_holds_up_a_switch_and_outlasts_that_of_a_standby)
{
    dl_peer_t leader = begin_a_removal_that_hangs();
    ck_assert_int_eq(ask(leader, DL_EV_SWITCH, &west), DL_CHANGE_ANOTHER);
    ck_assert_int_eq(ask_to_remove(6), DL_CHANGE_UNDER_WAY);
    ck_assert(list_at[leader]->count == 5 && list_at[leader]->leaving == leader);
    few_free(&f);
}
END_TEST

START_TEST(a_promotion_ends_a_removal_in_the_old_site)
{
    begin_a_removal_that_hangs();
    cut_between(&east, &west, true);
    run(2000);
    ck_assert_int_eq(ask(5, DL_EV_PROMOTE, &west), DL_CHANGE_UNDER_WAY);
    run(200);
    ck_assert(votes_only(&west) && members_valid(list_at[5]) && list_at[5]->count == 6);
    few_free(&f);
}
END_TEST

START_TEST(standbys_stay_standbys_when_a_voter_before_them_is_removed)
{
    begin();
    dl_peer_t leader = few_leader(&f);
    ck_assert_int_eq(ask_to_remove(leader % 3 + 1), DL_CHANGE_UNDER_WAY);
    run(2000);
    ck_assert_uint_eq(list_at[leader]->count, 5);
    ck_assert(votes_only(&east));
    few_free(&f);
}
END_TEST

START_TEST(a_relay_that_answers_but_gets_no_entries_is_replaced)
{
    begin();
    dl_peer_t leader = few_leader(&f), relay = find_relay();
    f.cut[few_view(&f, relay).source.peer][relay] = true;
    few_submit(&f, leader);
    run(10000);
    for (dl_peer_t id = 4; id <= 6; id++)
        ck_assert_uint_eq(few_view(&f, id).commit, few_view(&f, leader).commit);
    few_free(&f);
}
END_TEST

START_TEST(a_full_disk_is_no_reason_to_hand_over_to_a_barred_replica)
{
    begin_with_ranks(DL_RANK_BARRED, DL_RANK_BARRED, DL_RANK_NORMAL);
    dl_term_t term = few_view(&f, 3).term;
    few_step(&f, 3, (struct dl_event){.type = DL_EV_DISK_FULL, .disk_full = true});
    run(10000);
    ck_assert(few_leader(&f) == 3 && few_view(&f, 3).term == term);
    few_free(&f);
}
END_TEST

/* Replicas 2 and 3 answer with these indexes. Returns the source that the next heartbeat names to standby 4. */
static dl_peer_t source_after_acks(struct one *o, dl_index_t second, dl_index_t third)
{
    one_ack(o, 2, DL_PUSH_COMPARE, o->now_ms, second, second);
    one_ack(o, 3, DL_PUSH_COMPARE, o->now_ms, third, third);
    one_sleep(o, 50);
    const struct dl_msg *heartbeat = one_said(o, DL_MSG_PUSH_REQ, 4);
    ck_assert_ptr_nonnull(heartbeat);
    return heartbeat->push_req.source.peer;
}

START_TEST(a_follower_that_is_far_behind_feeds_no_standby)
{
    struct one_opts opts = {.voters = 3, .learners = 1, .hard.term = 1};
    struct one o = one_new(opts);
    struct dl_members members = one_core_opts(&opts).members;
    members.standby[3] = true;
    dl_core_set_members(o.core, &members);
    one_lead(&o, 3);
    one_log_durable(&o, 1);
    ck_assert_uint_eq(source_after_acks(&o, 1, 1), 3);
    one_step(&o, (struct dl_event){.type = DL_EV_SUBMIT, .count = 5000});
    one_log_durable(&o, 5001);
    ck_assert_uint_eq(source_after_acks(&o, 5001, 1), 2);
    one_free(&o);
}
END_TEST

ONE_MAIN("core/sites", the_preferred_rank_leads_and_the_barred_one_does_not,
         a_barred_replica_with_the_only_complete_log_wins_and_hands_over,
         one_standby_fetches_across_the_distance_and_another_takes_its_place,
         standbys_count_in_no_majority_and_never_elect_by_themselves,
         a_switch_outlives_its_leader_and_can_be_turned_back, a_switch_needs_a_majority_of_the_new_site,
         a_promotion_is_refused_while_a_majority_of_the_site_hears_a_leader,
         one_contact_fences_the_whole_old_site_which_keeps_its_log, a_nameserver_fences_it_too,
         no_term_of_the_old_site_deposes_the_new_one, a_promotion_whose_winner_is_lost_is_made_again,
         a_fenced_replica_goes_by_a_later_promotion_that_keeps_less,
         of_two_promotions_in_one_second_only_one_stays,
         a_standby_takes_nothing_from_the_old_site_after_its_promotion,
         a_later_promotion_does_not_move_the_base_of_a_superseded_replica,
         a_replica_that_has_just_started_refuses_a_promotion,
         a_standby_that_has_lost_its_disk_has_no_vote_in_a_promotion,
         a_removal_holds_up_a_switch_and_outlasts_that_of_a_standby,
         a_promotion_ends_a_removal_in_the_old_site,
         standbys_stay_standbys_when_a_voter_before_them_is_removed,
         a_relay_that_answers_but_gets_no_entries_is_replaced,
         a_full_disk_is_no_reason_to_hand_over_to_a_barred_replica,
         a_follower_that_is_far_behind_feeds_no_standby)
