/* test_doubt.c - groups in which a replica has cut off a last batch that it may have acknowledged. */
#include "dledger/core/epoch.h"
#include "tests/unit/dledger/core/few.h"

#define KEPT 3u /* entries that all replicas have */
#define LAST 5u /* The last batch ends here. */

static struct few f;
static dl_term_t term;
static dl_peer_t leader, damaged, lagging;

static void isolate(dl_peer_t id, bool cut)
{
    for (dl_peer_t other = 1; other <= f.count; other++)
        few_cut(&f, id, other, cut);
}

static void restart_with(dl_peer_t id, dl_index_t left, struct dl_hard hard)
{
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.voters = f.count, .self = id});
    struct dl_core_start start = {.hard = hard,
                                  .begin_index = 1,
                                  .end_index = left,
                                  .runs = (struct dl_term_run[]){{1, term}},
                                  .run_count = 1,
                                  .now_ms = f.now_ms};
    opts.seed = ++f.seed;
    dl_core_free(f.core[id]);
    ck_assert_int_eq(dl_core_new(&opts, &start, &f.core[id]), 0);
    few_step(&f, id, (struct dl_event){.type = DL_EV_TICK});
}

static void restart(dl_peer_t id, dl_index_t left, dl_index_t doubt)
{
    restart_with(
        id, left,
        (struct dl_hard){.term = term, .vote = leader, .joined = true, .doubt = {doubt ? term : 0, doubt}});
}

/* The last batch is committed by the leader and `damaged`, while `lagging` is away. */
static void setup(void)
{
    few_init(&f, 3, 1);
    few_run(&f, 1000);
    leader = few_leader(&f);
    damaged = leader % 3 + 1;
    lagging = damaged % 3 + 1;
    term = few_view(&f, leader).term;
    while (few_view(&f, leader).last < LAST) {
        isolate(lagging, few_view(&f, leader).last >= KEPT);
        few_submit(&f, leader);
    }
    few_run(&f, 10);
    ck_assert_uint_eq(few_view(&f, leader).commit, LAST);
}

static void only_away(dl_peer_t id)
{
    isolate(lagging, false);
    isolate(id, true);
}

static void all_end_up_with(dl_index_t index)
{
    for (dl_peer_t id = 1; id <= f.count; id++)
        isolate(id, false);
    few_run(&f, 4000);
    for (dl_peer_t id = 1; id <= f.count; id++) {
        ck_assert(!few_view(&f, id).in_doubt);
        ck_assert_uint_ge(few_view(&f, id).commit, index);
        ck_assert_uint_eq(dl_core_term_at(f.core[id], index), term);
    }
    few_free(&f);
}

START_TEST(nobody_leads_until_the_replica_with_the_batch_is_back)
{
    for (int bounded = 0; bounded < 2; bounded++) {
        setup();
        only_away(leader);
        restart(leader, LAST, 0);
        restart(damaged, KEPT, bounded ? LAST : DL_INDEX_UNKNOWN);
        few_run(&f, 5000);
        ck_assert_uint_eq(few_leader(&f), DL_NOBODY);
        ck_assert_uint_eq(few_view(&f, damaged).unheard, leader);
        all_end_up_with(LAST);
    }
}
END_TEST

START_TEST(it_elects_a_replica_that_has_the_whole_batch)
{
    setup();
    restart(leader, LAST, 0);
    restart(damaged, KEPT, LAST);
    few_run(&f, 3000);
    ck_assert_uint_eq(few_leader(&f), leader);
    ck_assert_uint_gt(few_view(&f, leader).commit, LAST);
    all_end_up_with(LAST);
}
END_TEST

START_TEST(one_entry_less_is_not_enough)
{
    setup();
    restart(leader, LAST - 1, 0);
    restart(damaged, KEPT, LAST);
    few_run(&f, 5000);
    ck_assert_uint_eq(few_leader(&f), DL_NOBODY);
    all_end_up_with(LAST - 1);
}
END_TEST

START_TEST(the_leader_ends_the_doubt_and_commits_with_it)
{
    setup();
    restart(damaged, KEPT, DL_INDEX_UNKNOWN);
    few_step(&f, leader, (struct dl_event){.type = DL_EV_PUSH_UNSENT, .peer = damaged});
    few_run(&f, 200);
    ck_assert(!few_view(&f, damaged).in_doubt);
    ck_assert_uint_eq(few_view(&f, damaged).last, LAST);
    few_submit(&f, leader);
    ck_assert_uint_eq(few_view(&f, leader).commit, LAST + 1);
    ck_assert_uint_eq(few_view(&f, leader).term, term);
    all_end_up_with(LAST);
}
END_TEST

/* As after a power cut that tears the same write everywhere. */
START_TEST(the_best_log_wins_when_all_are_in_doubt)
{
    for (dl_peer_t best = 1; best <= 3; best++) {
        setup();
        only_away(best);
        for (dl_peer_t id = 1; id <= 3; id++)
            restart(id, id == best ? KEPT + 1 : KEPT, DL_INDEX_UNKNOWN);
        few_run(&f, 3000);
        ck_assert_uint_eq(few_leader(&f), DL_NOBODY);
        all_end_up_with(KEPT + 1);
    }
}
END_TEST

START_TEST(answers_of_different_rounds_do_not_add_up)
{
    setup();
    only_away(leader);
    restart(leader, KEPT, 0);
    restart(damaged, KEPT, LAST);
    few_run(&f, 2000);
    isolate(leader, false);
    isolate(lagging, true);
    few_run(&f, 3000);
    ck_assert(few_view(&f, damaged).in_doubt);
    all_end_up_with(KEPT);
}
END_TEST

START_TEST(a_late_answer_does_not_count_in_the_next_round)
{
    setup();
    only_away(leader);
    f.late_type = DL_MSG_HAVE_RSP;
    f.late_from = lagging;
    f.late_to = damaged;
    restart(leader, KEPT, 0);
    restart(damaged, KEPT, LAST);
    few_run(&f, 2000);
    isolate(leader, false);
    isolate(lagging, true);
    few_run(&f, 2000);
    few_let_go(&f);
    ck_assert(few_view(&f, damaged).in_doubt);
    ck_assert_uint_eq(few_view(&f, damaged).unheard, lagging);
    all_end_up_with(KEPT);
}
END_TEST

START_TEST(two_in_doubt_and_a_fenced_one_elect_the_best_log)
{
    for (dl_peer_t best = 1; best <= 3; best++) {
        setup();
        only_away(DL_NOBODY);
        restart_with(1, KEPT + (best == 1), (struct dl_hard){.term = term, .vote = leader, .fenced = true});
        for (dl_peer_t id = 2; id <= 3; id++)
            restart(id, KEPT + (best == id), DL_INDEX_UNKNOWN);
        for (uint32_t ms = 0; ms < 4000 && few_leader(&f) == DL_NOBODY; ms++)
            few_run(&f, 1);
        ck_assert_uint_eq(few_leader(&f), best);
        few_run(&f, 4000);
        ck_assert_uint_eq(dl_epoch_of(few_view(&f, best).term), 1);
        all_end_up_with(KEPT + 1);
    }
}
END_TEST

/* The leader's copy of the batch is gone too. Only a third copy shows that nothing was lost. */
START_TEST(a_batch_that_two_faults_may_have_taken_begins_an_epoch)
{
    for (int i = 0; i < 4; i++) {
        bool is_fenced = i & 1, has_third_copy = i & 2;
        setup();
        only_away(DL_NOBODY);
        restart_with(leader, KEPT - 1, (struct dl_hard){.term = term, .fenced = is_fenced});
        restart(lagging, has_third_copy ? LAST : KEPT, 0);
        restart(damaged, KEPT, LAST);
        few_run(&f, 4000);
        dl_index_t first_new = (has_third_copy ? LAST : KEPT) + 1;
        ck_assert_uint_eq(dl_epoch_of(dl_core_term_at(f.core[lagging], first_new)), !has_third_copy);
        all_end_up_with(first_new - 1);
    }
}
END_TEST

/* The survivor was restored into epoch 5, and has got none of the entries that the lost replicas committed in it. */
START_TEST(a_trusted_empty_store_begins_an_epoch_although_the_survivor_has_heard_of_one)
{
    setup();
    only_away(leader);
    restart_with(lagging, KEPT, (struct dl_hard){.term = 5 * DL_EPOCH_TERMS, .joined = true});
    struct dl_core_opts opts = one_core_opts(&(struct one_opts){.voters = f.count, .self = damaged});
    opts.started_wall_ms = 9000;
    struct dl_core_start start = {
        .hard = {.term = 5 * DL_EPOCH_TERMS}, .begin_index = 1, .trust_empty = true, .now_ms = f.now_ms};
    dl_core_free(f.core[damaged]);
    ck_assert_int_eq(dl_core_new(&opts, &start, &f.core[damaged]), 0);
    few_step(&f, damaged, (struct dl_event){.type = DL_EV_TICK});
    few_run(&f, 4000);
    ck_assert_uint_eq(dl_epoch_of(dl_core_term_at(f.core[lagging], KEPT + 1)), 9);
    few_free(&f);
}
END_TEST

/* One replica is fenced. It makes a majority with two that are in doubt, but not with one. */
START_TEST(five_replicas_begin_an_epoch_only_if_three_may_have_lost_the_batch)
{
    for (dl_peer_t in_doubt = 1; in_doubt <= 2; in_doubt++) {
        few_init(&f, 5, 1);
        few_run(&f, 1000);
        leader = few_leader(&f);
        term = few_view(&f, leader).term;
        restart_with(5, KEPT - 1, (struct dl_hard){.term = term, .fenced = true});
        for (dl_peer_t id = 1; id < 5; id++)
            restart(id, KEPT, id <= in_doubt ? LAST : 0);
        few_run(&f, 4000);
        ck_assert_uint_eq(dl_epoch_of(dl_core_term_at(f.core[1], KEPT + 1)), in_doubt == 2);
        all_end_up_with(KEPT);
    }
}
END_TEST

START_TEST(torn_writes_alone_begin_no_epoch)
{
    setup();
    only_away(DL_NOBODY);
    restart(leader, KEPT, LAST);
    restart(damaged, KEPT, LAST);
    few_run(&f, 4000);
    ck_assert_uint_eq(dl_epoch_of(few_view(&f, few_leader(&f)).term), 0);
    all_end_up_with(KEPT);
}
END_TEST

START_TEST(the_only_replica_has_nobody_to_wait_for)
{
    few_init(&f, 1, 1);
    few_run(&f, 100);
    leader = 1;
    term = few_view(&f, 1).term;
    restart(1, 1, DL_INDEX_UNKNOWN);
    ck_assert_uint_eq(few_leader(&f), 1);
    all_end_up_with(1);
}
END_TEST

ONE_MAIN("core/doubt", nobody_leads_until_the_replica_with_the_batch_is_back,
         it_elects_a_replica_that_has_the_whole_batch, one_entry_less_is_not_enough,
         the_leader_ends_the_doubt_and_commits_with_it, the_best_log_wins_when_all_are_in_doubt,
         answers_of_different_rounds_do_not_add_up, a_late_answer_does_not_count_in_the_next_round,
         two_in_doubt_and_a_fenced_one_elect_the_best_log,
         a_batch_that_two_faults_may_have_taken_begins_an_epoch, torn_writes_alone_begin_no_epoch,
         five_replicas_begin_an_epoch_only_if_three_may_have_lost_the_batch,
         a_trusted_empty_store_begins_an_epoch_although_the_survivor_has_heard_of_one,
         the_only_replica_has_nobody_to_wait_for)
