/*
 * The node: commit, change of leader, what proposers are told, the hard-state gate, replay and catching up
 * from disk.
 */
#include <fcntl.h>

#include "common/base/log.h"
#include "dledger/store/record.h"
#include "dledger/store/segment.h"
#include "tests/unit/dledger/cluster.h"

START_TEST(commits_on_all)
{
    int l = await_leader();
    struct wish a, b;
    ck_assert_int_eq(propose(l, &a, "one"), 0);
    ck_assert_int_eq(propose(l, &b, "two"), 0);
    ck_assert_uint_eq(a.calls, 0);
    pump();
    ck_assert_uint_eq(a.calls, 1);
    ck_assert_int_eq(a.err, 0);
    ck_assert_str_eq(a.result, "one");
    ck_assert_uint_eq(b.index, a.index + 1);
    ck_assert_uint_eq(dl_node_counters(replicas[l].node)->submits, 1); /* one turn, one SUBMIT */
    advance(100);
    same_state();
    ck_assert_str_eq(replicas[(l + 1) % 3].log[b.index].body, "two");
    struct dl_node_status s;
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_eq(s.proposals_waiting, 0);
    ck_assert_uint_eq(s.waiting_bytes, 0);
}
END_TEST

static bool flush_mark_covers_the_log(struct replica *r)
{
    struct dl_store_view view;
    uint8_t mark[SEGMENT_MARK_BYTES];
    char path[SEGMENT_PATH_MAX];
    dl_store_view(r->store, &view);
    segment_path(path, 0);
    int fd = r->disk.ops->open(&r->disk, path, false);
    ck_assert_int_eq(r->disk.ops->pread(&r->disk, fd, mark, sizeof mark, segment_offset(0, view.end_pos)),
                     sizeof mark);
    r->disk.ops->close(&r->disk, fd);
    return get_le64(mark + 16) == view.end_pos;
}

START_TEST(each_replica_refreshes_its_flush_mark_after_five_idle_milliseconds)
{
    int l = await_leader();
    for (int round = 0; round < 3; round++) {
        ck_assert_int_eq(propose(l, NULL, "x"), 0);
        for (int ms = 0; ms <= 5; ms++, now_ms++) {
            pump();
            for (int i = 0; i < REPLICAS; i++)
                ck_assert_int_eq(flush_mark_covers_the_log(&replicas[i]), ms == 5);
        }
    }
}
END_TEST

START_TEST(a_busy_replica_does_not_refresh_its_flush_mark)
{
    int l = await_leader();
    for (int ms = 0; ms < 20; ms++, now_ms++) {
        if (ms % 4 == 0)
            ck_assert_int_eq(propose(l, NULL, "x"), 0);
        pump();
        for (int i = 0; i < REPLICAS; i++)
            ck_assert(!flush_mark_covers_the_log(&replicas[i]));
    }
}
END_TEST

/* Commits three entries in one turn, all bulk but the one at `urgent`. Returns how far a follower is behind then. */
static dl_index_t lag_after_three(int l, int urgent)
{
    static const uint8_t record[DL_RECORD_HEAD + 1];
    for (int i = 0; i < 3; i++) {
        struct buf *buf = buf_copy(record, sizeof record);
        ck_assert_int_eq(dl_node_propose(replicas[l].node, i == urgent ? KIND : BULK, buf, NULL), 0);
    }
    pump();
    return replicas[l].applied - replicas[(l + 1) % REPLICAS].applied;
}

START_TEST(followers_learn_late_only_of_bulk_entries)
{
    int l = await_leader();
    for (int urgent = 0; urgent < 3; urgent++) {
        ck_assert_uint_eq(lag_after_three(l, urgent), 0);
        ck_assert_uint_eq(lag_after_three(l, -1), 3);
    }
    advance(DL_COMMIT_NOTICE_MS);
    same_state();
}
END_TEST

START_TEST(followers_refuse_proposals)
{
    int l = await_leader();
    struct wish w;
    ck_assert_int_eq(propose((l + 1) % 3, &w, "x"), ERR_NOT_LEADER);
    pump();
    ck_assert_uint_eq(w.calls, 0);
    ck_assert(!dl_node_can_read(replicas[(l + 1) % 3].node));
}
END_TEST

START_TEST(not_committed_without_a_majority)
{
    int l = await_leader();
    struct wish w;
    isolate((l + 1) % 3, true);
    isolate((l + 2) % 3, true);
    ck_assert_int_eq(propose(l, &w, "x"), 0);
    pump();
    ck_assert_uint_eq(w.calls, 0);
    struct dl_node_status s;
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_eq(s.proposals_waiting, 1);
    ck_assert_uint_eq(s.waiting_bytes, DL_RECORD_HEAD + 1);
    isolate((l + 2) % 3, false);
    isolate((l + 1) % 3, true);
    dl_node_on_down(replicas[l].node, replicas[(l + 2) % 3].id, false);
    advance(200);
    ck_assert_uint_eq(w.calls, 1);
    ck_assert_int_eq(w.err, 0);
}
END_TEST

START_TEST(own_disk_counts_like_others)
{
    int l = await_leader();
    struct wish w;
    replicas[l].hold_flush = true;
    replicas[(l + 1) % 3].hold_flush = true;
    ck_assert_int_eq(propose(l, &w, "x"), 0);
    pump();
    ck_assert_uint_eq(w.calls, 0); /* on one disk only */
    replicas[(l + 1) % 3].hold_flush = false;
    pump();
    ck_assert_uint_eq(w.calls, 1); /* on both followers', not yet on the leader's */
    ck_assert_int_eq(w.err, 0);
    replicas[l].hold_flush = false;
    pump();
}
END_TEST

START_TEST(killed_leader_is_replaced_and_comes_back)
{
    int l = await_leader();
    fill(l, 10, 10);
    replica_stop(l);
    for (int i = 0; i < REPLICAS; i++) {
        if (replicas[i].node)
            dl_node_on_down(replicas[i].node, (dl_peer_t)(l + 1), true);
    }
    uint64_t begun = now_ms;
    int next = await_leader();
    ck_assert_int_ne(next, l);
    ck_assert_uint_lt(now_ms - begun, 300); /* of simulated time: by the reset's hint, not by silence */
    fill(next, 10, 10);
    replica_start(l, 0); /* replays from its own disk, then follows */
    advance(500);
    same_state();
    ck_assert_uint_gt(replicas[l].applied, 20);
}
END_TEST

/* The leader that is cut off has proposals which others replace. */
START_TEST(replaced_proposals_are_lost)
{
    int l = await_leader();
    struct wish kept, lost, other;
    isolate(l, true);
    ck_assert_int_eq(propose(l, &lost, "lost"), 0);
    pump();
    ck_assert_uint_eq(lost.calls, 0);
    int next;
    for (;;) { /* the old leader may still think that it serves */
        advance(50);
        next = await_leader();
        if (next != l)
            break;
    }
    ck_assert_int_eq(propose(next, &other, "other"), 0);
    ck_assert_int_eq(propose(next, &kept, "kept"), 0);
    pump();
    ck_assert_int_eq(other.err, 0);
    ck_assert_uint_eq(lost.calls, 0); /* undecided there: it has not heard */
    isolate(l, false);
    advance(500);
    ck_assert_uint_eq(lost.calls, 1);
    ck_assert_int_eq(lost.err, ERR_LOST);
    same_state();
    for (dl_index_t k = 1; k <= replicas[l].applied; k++)
        ck_assert_str_ne(replicas[next].log[k].body, "lost");
    ck_assert_uint_eq(dl_node_counters(replicas[l].node)->lost, 1);
}
END_TEST

/* An entry that reached one follower and lost its leader is committed by that follower as the next leader:
 * its waiter hears 0, not ERR_LOST. */
START_TEST(undecided_proposal_may_still_be_committed)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    struct wish w;
    isolate(g, true);
    replicas[l].hold_flush = true; /* so that the answer of f alone commits nothing */
    replicas[f].hold_flush = true;
    ck_assert_int_eq(propose(l, &w, "survivor"), 0);
    pump();
    isolate(l, true);
    replicas[f].hold_flush = false;
    isolate(g, false);
    isolate(l, true);
    for (;;) {
        advance(50);
        if (await_leader() == f)
            break;
    }
    ck_assert_uint_eq(w.calls, 0);
    replicas[l].hold_flush = false;
    isolate(l, false);
    advance(500);
    ck_assert_uint_eq(w.calls, 1);
    ck_assert_int_eq(w.err, 0);
    ck_assert_str_eq(w.result, "survivor");
    same_state();
}
END_TEST

static struct wish *told_next;

static void told_in_order(struct dl_waiter *w, int err, const struct dl_entry *e, const void *result)
{
    wish_done(w, err, e, result);
    ck_assert_ptr_eq((struct wish *)(void *)w, told_next++);
}

/* The next leader's first entry stands at the index of the first of six undecided proposals. Nobody writes at
 * the indexes of the others, and yet none of them can be committed any more: all six hear it now, in their
 * order. */
START_TEST(all_proposals_of_an_earlier_term_are_lost_at_once)
{
    int l = await_leader(), next;
    struct wish old[6];
    isolate(l, true);
    for (int k = 0; k < 6; k++) {
        ck_assert_int_eq(propose(l, &old[k], "old"), 0);
        old[k].waiter.done = told_in_order;
    }
    told_next = old;
    do {
        advance(50);
        next = await_leader();
    } while (next == l);
    dl_index_t before = replicas[l].applied;
    isolate(l, false);
    advance(300);
    ck_assert_uint_eq(replicas[l].applied, before + 1);
    for (int k = 0; k < 6; k++) {
        ck_assert_uint_eq(old[k].calls, 1);
        ck_assert_int_eq(old[k].err, ERR_LOST);
    }
    ck_assert_uint_eq(dl_node_counters(replicas[l].node)->lost, 6);
    struct dl_node_status s;
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_eq(s.proposals_waiting, 0);
    fill(next, 10, 10);
    same_state();
}
END_TEST

static dl_peer_t mute;

static bool pushed_by_mute(const struct dl_msg *msg)
{
    return msg->type == DL_MSG_PUSH_REQ && msg->from == mute;
}

/* What is committed at a proposal's index may be of an older term than the proposal: it was gathered in one
 * office and submitted in another, before that was confirmed. */
START_TEST(replaced_by_an_entry_of_an_older_term)
{
    int l = await_leader(), f = (l + 1) % 3;
    struct wish w;
    replicas[l].hold_turn = true;
    ck_assert_int_eq(propose(l, &w, "late"), 0);
    ck_assert_int_eq(dl_node_transfer(replicas[l].node, replicas[f].id), 0);
    advance(100);
    ck_assert_int_eq(await_leader(), f);
    isolate(f, true);
    for (int k = 0; k < 4; k++)
        ck_assert_int_eq(propose(f, NULL, "older"), 0);
    pump();
    mute = replicas[l].id;
    lose = pushed_by_mute;
    advance(305);
    dl_node_on_down(replicas[l].node, replicas[f].id, true);
    pump();
    ck_assert_int_eq(replicas[l].seen.core.role, DL_LEADER);
    replicas[l].hold_turn = false;
    pump();
    ck_assert_uint_eq(w.waiter.term, replicas[l].seen.core.term);
    isolate(f, false);
    isolate(l, true);
    lose = NULL;
    while (await_leader() != f)
        advance(50);
    ck_assert_str_eq(replicas[f].log[w.waiter.index].body, "older");
    ck_assert_uint_lt(replicas[f].log[w.waiter.index].term, w.waiter.term);
    isolate(l, false);
    advance(500);
    ck_assert_uint_eq(w.calls, 1);
    ck_assert_int_eq(w.err, ERR_LOST);
    same_state();
}
END_TEST

/* A leader may not answer before its NOOP is applied: it does not know yet what is committed. */
START_TEST(not_serving_before_the_noop)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    replica_stop(l);
    replicas[f].hold_flush = replicas[g].hold_flush = true;
    advance(2000);
    int next = replicas[f].seen.core.role == DL_LEADER ? f : g;
    ck_assert_int_eq(replicas[next].seen.core.role, DL_LEADER);
    ck_assert(!replicas[next].seen.serving);
    struct wish w;
    ck_assert_int_eq(propose(next, &w, "x"), ERR_NOT_LEADER);
    ck_assert(!dl_node_can_read(replicas[next].node));
    replicas[f].hold_flush = replicas[g].hold_flush = false;
    ck_assert_int_ge(await_leader(), 0);
    ck_assert(replicas[next].seen.serving);
}
END_TEST

START_TEST(forgotten_waiters_are_not_called)
{
    int l = await_leader();
    struct wish a, b, c;
    ck_assert_int_eq(propose(l, &a, "a"), 0);
    ck_assert_int_eq(propose(l, &b, "b"), 0);
    ck_assert_int_eq(propose(l, &c, "c"), 0);
    dl_node_forget(replicas[l].node, &b.waiter); /* gathered */
    dl_node_forget(replicas[l].node, &b.waiter); /* again: nothing */
    replicas[(l + 1) % 3].hold_flush = replicas[(l + 2) % 3].hold_flush = true;
    pump();
    ck_assert_uint_eq(a.calls, 0);
    dl_node_forget(replicas[l].node, &c.waiter); /* submitted, the last of the list */
    replicas[(l + 1) % 3].hold_flush = replicas[(l + 2) % 3].hold_flush = false;
    pump();
    ck_assert_uint_eq(a.calls, 1);
    ck_assert_uint_eq(b.calls + c.calls, 0);
    advance(100);
    ck_assert_str_eq(replicas[l].log[a.index + 2].body, "c"); /* applied all the same */
    fill(l, 3, 10);
}
END_TEST

/* What is gathered in one turn may be a lot: its list moves in memory while it grows. */
START_TEST(each_of_many_may_be_forgotten)
{
    enum { MANY = 2000 };
    static struct wish w[MANY];
    int l = await_leader();
    for (int k = 0; k < MANY; k++)
        ck_assert_int_eq(propose(l, &w[k], "x"), 0);
    for (int k = 0; k < MANY; k += 3)
        dl_node_forget(replicas[l].node, &w[k].waiter);
    pump();
    for (int k = 0; k < MANY; k++)
        ck_assert_uint_eq(w[k].calls, k % 3 != 0);
}
END_TEST

START_TEST(node_freed_with_waiters)
{
    int l = await_leader();
    struct wish gathered, undecided;
    isolate(l, true);
    ck_assert_int_eq(propose(l, &undecided, "u"), 0);
    pump();
    ck_assert_int_eq(propose(l, &gathered, "g"), 0);
    replica_stop(l);
    ck_assert_uint_eq(gathered.calls, 1);
    ck_assert_int_eq(gathered.err, ERR_NOT_LEADER);
    ck_assert_uint_eq(undecided.calls, 1);
    ck_assert_int_eq(undecided.err, ERR_CLOSED);
}
END_TEST

START_TEST(bounds_of_what_waits)
{
    static char big[DL_RECORD_MAX];
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    waiting_max = 1000;
    for (int i = 0; i < REPLICAS; i++)
        replica_start(i, replicas[i].applied);
    int l = await_leader();
    struct wish w[30];
    int taken = 0;
    while (propose(l, &w[taken], "0123456789") == 0)
        taken++;
    ck_assert_int_eq(taken, 1000 / (10 + (int)DL_RECORD_HEAD));
    pump();
    for (int i = 0; i < taken; i++)
        ck_assert_int_eq(w[i].err + (w[i].calls != 1), 0);
    ck_assert_int_eq(propose(l, &w[0], "room again"), 0);
    ck_assert_int_eq(propose_bytes(l, &w[1], big, sizeof big), ERR_TOO_LARGE);
    pump();
}
END_TEST

/* Followers commit what our own disk does not take; the store must keep it in memory, so there is a limit. */
START_TEST(bounds_of_what_our_own_disk_has_not_taken)
{
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    waiting_max = 1000;
    for (int i = 0; i < REPLICAS; i++)
        replica_start(i, replicas[i].applied);
    int l = await_leader(), taken = 0;
    struct wish w[30];
    struct dl_node_status s;
    replicas[l].hold_flush = true;
    while (taken < 30 && propose(l, &w[taken], "0123456789") == 0) {
        pump();
        ck_assert_int_eq(w[taken].err + (w[taken].calls != 1), 0);
        taken++;
    }
    ck_assert_int_eq(taken, 1000 / (10 + (int)DL_RECORD_HEAD));
    ck_assert_int_eq(propose(l, &w[0], "0123456789"), ERR_BUSY);
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_eq(s.waiting_bytes, (uint64_t)taken * (10 + DL_RECORD_HEAD));
    replicas[l].hold_flush = false;
    pump();
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_eq(s.waiting_bytes, 0);
    ck_assert_int_eq(propose(l, &w[0], "room again"), 0);
    pump();
}
END_TEST

START_TEST(leader_whose_disk_hangs_is_replaced)
{
    int l = await_leader(), next = l;
    struct wish w;
    replicas[l].hold_flush = true;
    ck_assert_int_eq(propose(l, &w, "committed by the others"), 0);
    advance(1000);
    ck_assert_int_eq(w.calls == 1 && w.err == 0, 1);
    ck_assert_int_eq(await_leader(), l); /* it may only be slow */
    advance(300);
    next = await_leader();
    ck_assert_int_ne(next, l);
    advance(5000); /* and it does not come back to office without its disk */
    ck_assert_int_eq(await_leader(), next);
    fill(next, 10, 10);
    replicas[l].hold_flush = false;
    advance(200);
    same_state();
}
END_TEST

/* No vote leaves before it is on disk. */
START_TEST(gate_holds_until_the_hard_state_is_durable)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    replica_stop(l);
    replicas[f].hold_meta = replicas[g].hold_meta = true;
    for (int i = 0; i < 8; i++)
        replicas[f].sent[i] = replicas[g].sent[i] = 0;
    struct dl_msg ask = {.type = DL_MSG_VOTE_REQ,
                         .from = (dl_peer_t)(l + 1),
                         .to = replicas[f].id,
                         .term = 50,
                         .vote_req.transfer = true,
                         .vote_req.last_index = 1000,
                         .vote_req.last_term = 49};
    cut[l + 1][f + 1] = cut[f + 1][l + 1] = false;
    isolate(g, true);
    advance(1000); /* nobody heard a leader for long: the vote is given */
    dl_node_on_message(replicas[f].node, &ask, NULL, 0, 0);
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_eq(s.core.term, 50);
    ck_assert_uint_eq(s.core.vote, l + 1);
    ck_assert_uint_ge(s.messages_held, 1);
    uint32_t before = replicas[f].sent[DL_MSG_VOTE_RSP];
    pump();
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_VOTE_RSP], before);
    replicas[f].hold_meta = false;
    pump();
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_VOTE_RSP], before + 1);
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_eq(s.messages_held, 0);
}
END_TEST

/* Two candidates ask in one term. The first is refused, and the term gets on disk. The vote for the second is not there
 * yet: after a power cut the replica could vote a second time in this term. */
START_TEST(a_vote_waits_although_its_term_is_durable)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    struct dl_node_status s;
    replica_stop(l);
    isolate(g, true);
    advance(1000);
    struct dl_msg ask = {
        .type = DL_MSG_VOTE_REQ, .from = replicas[g].id, .to = replicas[f].id, .term = 50}; /* has no log */
    dl_node_on_message(replicas[f].node, &ask, NULL, 0, 0);
    pump();
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_eq(s.core.term, 50);
    ck_assert_uint_eq(s.core.vote, DL_NOBODY);
    ck_assert_uint_eq(s.messages_held, 0);
    replicas[f].hold_meta = true;
    ask.from = (dl_peer_t)(l + 1);
    ask.vote_req = (struct dl_vote_req){.last_index = 1000, .last_term = 49};
    uint32_t before = replicas[f].sent[DL_MSG_VOTE_RSP];
    dl_node_on_message(replicas[f].node, &ask, NULL, 0, 0);
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_eq(s.core.vote, l + 1);
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_VOTE_RSP], before);
    replicas[f].hold_meta = false;
    pump();
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_VOTE_RSP], before + 1);
}
END_TEST

/* Nor an answer to a push: what it acknowledges must not be forgotten together with the term. */
START_TEST(gate_holds_acknowledgements_too)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    struct dl_msg push = {.type = DL_MSG_PUSH_REQ,
                          .from = replicas[g].id,
                          .to = replicas[f].id,
                          .term = s.core.term + 5,
                          .push_req.push = DL_PUSH_COMMIT,
                          .push_req.sent_ms = now_ms};
    isolate(f, true);
    replicas[f].hold_meta = true;
    uint32_t before = replicas[f].sent[DL_MSG_PUSH_RSP];
    dl_node_on_message(replicas[f].node, &push, NULL, 0, 0);
    pump();
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_eq(s.core.term, push.term);
    ck_assert_uint_eq(s.messages_held, 1);
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_PUSH_RSP], before);
    replicas[f].hold_meta = false;
    pump();
    ck_assert_uint_eq(replicas[f].sent[DL_MSG_PUSH_RSP], before + 1);
}
END_TEST

static dl_peer_t slow_to_vote;
static uint64_t answered_ms[1000]; /* the questions' times, in the order of the answers that left */
static uint32_t answered;

static bool note_answers(const struct dl_msg *msg)
{
    if (msg->type == DL_MSG_PUSH_RSP && msg->from == slow_to_vote && answered < 1000)
        answered_ms[answered++] = msg->push_rsp.sent_ms;
    return true; /* nobody hears anything */
}

/* A disk that takes long, and a leader that goes on asking: only so many answers wait, and the newest is among them. */
START_TEST(what_waits_at_the_gate_is_bounded_and_keeps_its_order)
{
    const uint32_t asked = 700;
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    struct dl_msg push = {.type = DL_MSG_PUSH_REQ,
                          .from = replicas[g].id,
                          .to = replicas[f].id,
                          .term = s.core.term + 5,
                          .push_req.push = DL_PUSH_COMMIT};
    slow_to_vote = replicas[f].id;
    answered = 0;
    lose = note_answers;
    replicas[f].hold_meta = true;
    for (uint32_t i = 1; i <= asked; i++) {
        push.push_req.sent_ms = i;
        dl_node_on_message(replicas[f].node, &push, NULL, 0, 0);
    }
    ck_assert_uint_eq(answered, 0);
    dl_node_status(replicas[f].node, &s);
    ck_assert_uint_lt(s.messages_held, asked);
    uint32_t held = s.messages_held;
    replicas[f].hold_meta = false;
    pump();
    ck_assert_uint_eq(answered, held);
    for (uint32_t i = 0; i < held; i++)
        ck_assert_uint_eq(answered_ms[i], asked - held + 1 + i);
}
END_TEST

/* Its disk takes no vote: it can stand, but never say so. */
START_TEST(candidate_says_nothing_in_a_term_that_is_not_durable)
{
    int l = await_leader(), f = (l + 1) % 3, g = (l + 2) % 3;
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    dl_term_t term = s.core.term;
    replicas[f].hold_meta = replicas[g].hold_meta = true;
    replica_stop(l);
    advance(3000);
    dl_node_status(replicas[f].node, &s);
    dl_term_t raised = s.core.term;
    dl_node_status(replicas[g].node, &s);
    raised = s.core.term > raised ? s.core.term : raised;
    ck_assert_uint_gt(raised, term); /* somebody stood */
    ck_assert_uint_eq(replicas[f].seen.core.role == DL_LEADER || replicas[g].seen.core.role == DL_LEADER, 0);
    replicas[f].hold_meta = replicas[g].hold_meta = false;
    await_leader();
}
END_TEST

START_TEST(blank_follower_catches_up_from_disk)
{
    cache_bytes = 64 * 1024;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    replica_start(1, 0);
    replica_start(2, 0);
    int l = await_leader();
    fill(l, 2000, 1000);
    replica_start(0, 0);
    advance(500);
    same_state();
    ck_assert_uint_gt(replicas[0].applied, 2000);
    ck_assert_uint_gt(dl_node_counters(replicas[l].node)->cold_loads, 0);
    fill(l, 10, 100);
    same_state();
}
END_TEST

/* A new replica lacks 4 MB and may gain 1 MB a second. Returns the leader. */
static int begin_slow_catch_up(void)
{
    cache_bytes = 64 * 1024;
    catch_up_bytes_per_s = 1000000;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    replica_start(1, 0);
    replica_start(2, 0);
    int l = await_leader();
    fill(l, 400, 10000);
    replica_start(0, 0);
    return l;
}

START_TEST(a_follower_gains_at_the_set_rate_though_more_is_written)
{
    int l = begin_slow_catch_up(), tenths = 0;
    for (; tenths < 100 && replicas[0].applied < replicas[l].applied; tenths++)
        fill(l, 20, 10000); /* 100 ms each: 2 MB a second */
    ck_assert_int_ge(tenths, 30);
    ck_assert_int_le(tenths, 50);
}
END_TEST

START_TEST(a_follower_that_the_majority_needs_is_not_slowed)
{
    int l = begin_slow_catch_up();
    struct wish w;
    fill(l, 1, 10);
    replica_stop(REPLICAS - l);
    ck_assert_int_eq(propose(l, &w, "waits"), 0);
    advance(250);
    ck_assert(w.calls == 1 && w.err == 0);
}
END_TEST

/* A push carries 1 MiB at most. What comes after that has been looked at, and goes with the next one. */
START_TEST(what_does_not_fit_into_a_push_is_not_kept)
{
    enum { COUNT = 20, BYTES = 400000 };
    struct buf *sent[COUNT];
    cache_bytes = 64 * 1024;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    for (int i = 0; i < REPLICAS; i++)
        replica_start(i, replicas[i].applied);
    int l = await_leader();
    for (int i = 0; i < COUNT; i++) {
        sent[i] = buf_new(BYTES);
        memset(sent[i]->data, 0, BYTES);
        sent[i]->len = BYTES;
        ck_assert_int_eq(dl_node_propose(replicas[l].node, KIND, buf_ref(sent[i]), NULL), 0);
    }
    advance(100);
    same_state();
    for (int i = 0; i < COUNT; i++) {
        ck_assert_uint_eq(sent[i]->refs, 1); /* ours */
        buf_unref(sent[i]);
    }
}
END_TEST

static int arriving; /* so many more pushes of entries get to n0 */

static bool lost_on_the_way(const struct dl_msg *msg)
{
    if (msg->to != 1 || msg->type != DL_MSG_PUSH_REQ || msg->push_req.push != DL_PUSH_APPEND)
        return false;
    if (arriving == 1)
        replicas[0].hold_flush = true;
    return arriving-- <= 0;
}

/* A leader reads more of its log at a time than may be under way to one replica. Then the connection is lost, with some
 * of what was sent; what had arrived is written, and the replica comes back. It gets what it lacks, and not what the
 * leader has left from the last reading. */
START_TEST(entries_lost_on_the_way_are_read_again)
{
    cache_bytes = 64 * 1024;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    replica_start(1, 0);
    replica_start(2, 0);
    int l = await_leader();
    fill(l, 12000, 1);
    arriving = _i;
    lose = lost_on_the_way;
    replica_start(0, 0);
    advance(100);
    ck_assert_uint_lt(replicas[0].applied, 12000);
    lose = NULL;
    replicas[0].hold_flush = false;
    dl_node_on_down(replicas[l].node, 1, false);
    advance(200);
    same_state();
    ck_assert_uint_eq(dl_node_counters(replicas[0].node)->records_refused, 0);
}
END_TEST

START_TEST(a_damaged_entry_is_not_read_again_with_each_input)
{
    cache_bytes = 64 * 1024;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    replica_start(1, 0);
    replica_start(2, 0);
    int l = await_leader();
    fill(l, 1000, 1000);
    char path[128];
    snprintf(path, sizeof path, "%s/n%d/log/00000000000000000000.seg", root, l);
    int fd = open(path, O_RDWR);
    ck_assert_int_ge(fd, 0);
    ck_assert_int_eq(pwrite(fd, "#", 1, 10000), 1);
    uint64_t loads = dl_node_counters(replicas[l].node)->cold_loads;
    replica_start(0, 0);
    for (int k = 0; k < 10; k++)
        fill(l, 10, 100); /* 100 ms each */
    ck_assert_uint_lt(replicas[0].applied, 1000);
    ck_assert_uint_le(dl_node_counters(replicas[l].node)->cold_loads - loads, 6);
    ck_assert_int_eq(pwrite(fd, "x", 1, 10000), 1);
    close(fd);
    advance(1500);
    same_state();
}
END_TEST

static uint32_t errors_logged;

static void count_errors(void *arg, enum log_level level, const char *line)
{
    (void)arg, (void)line;
    errors_logged += level == LOG_LEVEL_ERROR;
}

/* A replica that starts reads its log from disk to apply it. Meanwhile the leader has entries removed that
 * were never committed, and the read is repeated: nothing is wrong, and it does not wait before it tries
 * again. */
START_TEST(a_log_that_is_cut_while_it_is_read_is_no_error)
{
    cache_bytes = 64 * 1024;
    int first = await_leader(), l = (first + 1) % 3, next;
    fill(first, 2000, 1000); /* more than a start keeps in memory of what it knows to be committed */
    ck_assert_int_eq(dl_node_transfer(replicas[first].node, replicas[l].id), 0);
    advance(100);
    ck_assert_int_eq(await_leader(), l);
    isolate(l, true);
    ck_assert_int_eq(propose(l, NULL, "never committed"), 0);
    pump();
    do {
        advance(50);
        next = await_leader();
    } while (next == l);
    fill(next, 3, 10);
    replica_stop(l);
    log_set_sink(count_errors, NULL);
    errors_logged = 0;
    replicas[l].hold_read = true;
    isolate(l, false);
    replica_start(l, 0);
    dl_node_on_down(replicas[next].node, replicas[l].id, false);
    advance(200);
    ck_assert_uint_eq(replicas[l].applied, 0); /* it reads */
    ck_assert_uint_eq(dl_node_counters(replicas[l].node)->cold_loads, 1);
    replicas[l].hold_read = false;
    advance(100);
    ck_assert_uint_ge(dl_node_counters(replicas[l].node)->cold_loads, 2);
    ck_assert_uint_eq(errors_logged, 0);
    same_state();
}
END_TEST

/* What a turn leaves over is the next turn's, without news from outside. */
static void all_that_is_committed_is_applied(void)
{
    for (int i = 0; i < REPLICAS; i++) {
        struct dl_node_status s;
        dl_node_status(replicas[i].node, &s);
        ck_assert_uint_eq(s.applied, s.core.commit);
    }
}

START_TEST(replay_is_bounded_per_turn)
{
    int l = await_leader();
    for (int k = 0; k < 5; k++)
        fill(l, 2000, 50);
    cache_bytes = 64 * 1024;
    for (int i = 0; i < REPLICAS; i++)
        replica_stop(i);
    for (int i = 0; i < REPLICAS; i++) {
        replicas[i].most_in_a_run = 0;
        replica_start(i, i == 0 ? 0 : 5000);
    }
    for (int ms = 0; ms < 3500; ms += 5) {
        advance(5);
        all_that_is_committed_is_applied();
    }
    same_state();
    ck_assert_uint_gt(replicas[0].applied, 10000);
    for (int i = 0; i < REPLICAS; i++)
        ck_assert_uint_le(replicas[i].most_in_a_run, 4096);
}
END_TEST

START_TEST(checkpoint_must_fit_the_log)
{
    replica_stop(0);
    struct replica *r = &replicas[0];
    replica_start(0, 0);
    struct dl_node *n;
    struct err err;
    struct dl_node_opts o = {.core = {.self = 1,
                                      .members = {.count = 1, .id = {1}, .voter = {true}},
                                      .heartbeat_ms = 50,
                                      .election_min_ms = 300,
                                      .election_max_ms = 600,
                                      .window_entries = 1,
                                      .window_bytes = 1},
                             .group = GROUP,
                             .store = r->store,
                             .transport = &r->transport,
                             .applied = 77,
                             .now_ms = clock_now,
                             .wake_at = wake_at,
                             .clock_arg = r};
    ck_assert_int_eq(dl_node_new(&o, &n, &err), ERR_INVALID);
}
END_TEST

/* Nobody can be elected then. But the old leader needs no new term, and its followers must not leave it for one. */
START_TEST(a_hand_over_to_followers_whose_hard_state_hangs_leaves_the_leader_in_office)
{
    int l = await_leader();
    advance(100);
    for (int i = 1; i < 3; i++) {
        replicas[(l + i) % 3].hold_meta = true;
        ck_assert_int_eq(dl_node_transfer(replicas[l].node, replicas[(l + i) % 3].id), 0);
        advance(1000);
    }
    advance(20000);
    struct wish w;
    ck_assert_int_eq(propose(l, &w, "goes on"), 0);
    pump();
    ck_assert(w.calls == 1 && w.err == 0);
    replicas[(l + 1) % 3].hold_meta = replicas[(l + 2) % 3].hold_meta = false;
    advance(1000);
    ck_assert_int_eq(await_leader(), l);
}
END_TEST

START_TEST(transfer_hands_over)
{
    int l = await_leader(), to = (l + 1) % 3;
    ck_assert_int_eq(dl_node_transfer(replicas[to].node, DL_NOBODY), ERR_NOT_LEADER);
    ck_assert_int_eq(dl_node_transfer(replicas[l].node, 9), ERR_INVALID);
    ck_assert_int_eq(dl_node_transfer(replicas[l].node, (dl_peer_t)(l + 1)), ERR_INVALID);
    fill(l, 5, 10);
    ck_assert_int_eq(dl_node_transfer(replicas[l].node, (dl_peer_t)(to + 1)), 0);
    struct wish w;
    /* Still serving; refused by the core at the end of the turn. */
    ck_assert_int_eq(propose(l, &w, "too late"), 0);
    pump();
    ck_assert_uint_eq(w.calls, 1);
    ck_assert_int_eq(w.err, ERR_NOT_LEADER);
    advance(50);
    ck_assert_int_eq(await_leader(), to);
    ck_assert_uint_gt(replicas[l].changes, 1);
    ck_assert_int_eq(replicas[l].seen.serving, 0);
    ck_assert_uint_eq(replicas[l].seen.core.leader, to + 1);
}
END_TEST

/* The others' disks were full and have room again. So the leader, whose disk is full now, finds a successor. */
START_TEST(a_disk_that_has_room_again_counts_as_one_with_room)
{
    int l = await_leader();
    for (int full = 1; full >= 0; full--) {
        for (int i = 1; i < REPLICAS; i++)
            dl_node_set_disk_full(replicas[(l + i) % REPLICAS].node, full);
        advance(200);
    }
    dl_node_set_disk_full(replicas[l].node, true);
    advance(5000);
    ck_assert_int_ne(await_leader(), l);
}
END_TEST

START_TEST(who_has_nobody_to_hand_over_to_is_told)
{
    int l = await_leader();
    for (int i = 1; i < REPLICAS; i++)
        dl_node_on_down(replicas[l].node, (dl_peer_t)((l + i) % REPLICAS + 1), false);
    ck_assert_int_eq(dl_node_transfer(replicas[l].node, DL_NOBODY), ERR_AGAIN);
    struct wish w;
    ck_assert_int_eq(propose(l, &w, "it goes on leading"), 0);
    advance(50);
    ck_assert_int_eq(w.calls == 1 && w.err == 0, 1);
}
END_TEST

/* Hooks that use the node from inside. */
static struct wish chained[6];
static uint32_t chain;

static void propose_next(struct replica *r, const struct dl_entry *e)
{
    struct dl_node_status s;
    dl_node_status(r->node, &s);
    if (e->kind != KIND || !s.serving || chain == 5)
        return;
    chain++;
    ck_assert_int_eq(propose(r->id - 1, &chained[chain], "next"), 0);
    if (chain == 5)
        ck_assert_int_eq(dl_node_transfer(r->node, DL_NOBODY), 0);
}

START_TEST(hooks_may_propose_and_transfer)
{
    int l = await_leader();
    chain = 0;
    replicas[l].on_apply = propose_next;
    ck_assert_int_eq(propose(l, &chained[0], "first"), 0);
    advance(300);
    ck_assert_uint_eq(chain, 5);
    for (int i = 0; i < 5; i++)
        ck_assert_int_eq(chained[i].calls == 1 && chained[i].err == 0, 1);
    ck_assert_int_eq(chained[5].calls, 1); /* refused while handing over, or taken before */
    ck_assert_int_ne(await_leader(), l);
    same_state();
}
END_TEST

static struct wish once_more;
static int who_asks;

static void ask_again(struct dl_waiter *w, int err, const struct dl_entry *e, const void *result)
{
    wish_done(w, err, e, result);
    ck_assert_int_eq(propose(who_asks, &once_more, "again"), 0);
}

/* Nothing else may happen for long. */
START_TEST(what_a_hook_proposes_at_the_end_of_a_turn_gets_one)
{
    struct wish w;
    who_asks = await_leader();
    struct replica *r = &replicas[who_asks];
    ck_assert_int_eq(dl_node_transfer(r->node, replicas[(who_asks + 1) % 3].id), 0);
    ck_assert_int_eq(propose(who_asks, &w, "refused"), 0);
    w.waiter.done = ask_again;
    r->wake_ms = UINT64_MAX;
    dl_node_turn_end(r->node);
    ck_assert_int_eq(w.err, ERR_NOT_LEADER);
    ck_assert_uint_le(r->wake_ms, now_ms);
    advance(100);
    ck_assert_uint_eq(once_more.calls, 1);
}
END_TEST

static void forget_neighbour(struct dl_waiter *w, int err, const struct dl_entry *e, const void *result)
{
    wish_done(w, err, e, result);
    struct wish *next = (struct wish *)(void *)w + 1;
    dl_node_forget(replicas[(dl_peer_t)(uintptr_t)next->calls].node, &next->waiter);
}

START_TEST(done_may_forget_others)
{
    int l = await_leader();
    struct wish w[2];
    ck_assert_int_eq(propose(l, &w[0], "a"), 0);
    ck_assert_int_eq(propose(l, &w[1], "b"), 0);
    w[0].waiter.done = forget_neighbour;
    w[1].calls = (uint32_t)l; /* tells forget_neighbour where */
    pump();
    ck_assert_uint_eq(w[0].calls, 1);
    ck_assert_uint_eq(w[1].calls, (uint32_t)l);
}
END_TEST

START_TEST(damaged_pushes_are_dropped)
{
    int l = await_leader(), f = (l + 1) % 3;
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    struct buf *junk = buf_copy("these are no records at all, but longer than a head is", 54);
    struct dl_msg push = {.type = DL_MSG_PUSH_REQ,
                          .from = (dl_peer_t)(l + 1),
                          .to = replicas[f].id,
                          .term = s.core.term,
                          .push_req.push = DL_PUSH_APPEND,
                          .push_req.prev_index = s.core.last,
                          .push_req.prev_term = s.core.last_term,
                          .push_req.first = s.core.last + 1,
                          .push_req.last = s.core.last + 1,
                          .push_req.sent_ms = now_ms};
    dl_node_on_message(replicas[f].node, &push, junk, 0, junk->len);
    dl_node_on_message(replicas[f].node, &push, NULL, 0, 0);
    buf_unref(junk);
    ck_assert_uint_eq(dl_node_counters(replicas[f].node)->records_refused, 2);
    fill(l, 5, 10);
    same_state();
}
END_TEST

START_TEST(the_level_of_all_is_that_of_the_oldest_program)
{
    levels[1] = 3, levels[2] = 2, levels[3] = 4;
    ck_assert_uint_eq(dl_node_members_level(replicas[0].node), 2);
    levels[3] = 0; /* not heard yet */
    ck_assert_uint_eq(dl_node_members_level(replicas[0].node), 0);
    levels[3] = 4, levels[2] = 9;
    ck_assert_uint_eq(dl_node_members_level(replicas[0].node), 3); /* our own counts */
}
END_TEST

/* A follower is pushed an entry with which a newer version changes the group. */
START_TEST(an_entry_of_the_log_that_is_not_known_stops_the_process)
{
    int l = await_leader(), f = (l + 1) % 3;
    struct dl_node_status s;
    dl_node_status(replicas[f].node, &s);
    struct buf *b = buf_new(DL_RECORD_HEAD);
    struct record_head head = {.len = DL_RECORD_HEAD,
                               .index = s.core.last + 1,
                               .term = s.core.term,
                               .kind = DL_KIND_MEMBERSHIP + 1,
                               .salt = record_salt(GROUP)};
    memset(b->data, 0, DL_RECORD_HEAD);
    b->len = DL_RECORD_HEAD;
    record_seal(b->data, &head);
    struct dl_msg push = {.type = DL_MSG_PUSH_REQ,
                          .from = (dl_peer_t)(l + 1),
                          .to = replicas[f].id,
                          .term = s.core.term,
                          .push_req.push = DL_PUSH_APPEND,
                          .push_req.prev_index = s.core.last,
                          .push_req.prev_term = s.core.last_term,
                          .push_req.first = head.index,
                          .push_req.last = head.index,
                          .push_req.sent_ms = now_ms};
    dl_node_on_message(replicas[f].node, &push, b, 0, b->len);
    ck_abort_msg("it went on");
}
END_TEST

START_TEST(trim_forgets_and_a_blank_follower_is_told)
{
    int l = await_leader(), f = (l + 1) % 3;
    replica_stop(f);
    fill(l, 1500, 1000);
    dl_node_trim(replicas[l].node, replicas[l].applied);
    struct dl_node_status s;
    dl_node_status(replicas[l].node, &s);
    ck_assert_uint_gt(s.core.begin, 1);
    fill(l, 5, 10);
    replica_wipe(f);
    replica_start(f, 0);
    advance(500);
    ck_assert_uint_eq(replicas[f].applied, 0); /* needs a snapshot */
    fill(l, 5, 10);                            /* the others go on */
}
END_TEST

static bool is_replaying(int i)
{
    struct dl_node_status status;
    dl_node_status(replicas[i].node, &status);
    return status.replaying;
}

static bool is_append(const struct dl_msg *msg)
{
    return msg->type == DL_MSG_PUSH_REQ && msg->push_req.push == DL_PUSH_APPEND;
}

START_TEST(a_follower_replays_until_it_has_what_was_committed_at_its_start)
{
    int leader = await_leader(), follower = (leader + 1) % REPLICAS;
    replica_stop(follower);
    fill(leader, 10, 100);
    lose = is_append;
    replica_start(follower, 0);
    ck_assert(is_replaying(follower));
    advance(200);
    ck_assert(is_replaying(follower));
    lose = NULL;
    advance(3000);
    ck_assert(!is_replaying(follower));
}
END_TEST

static const struct dl_members *change_members(int leader, struct dl_change change)
{
    bool done;
    struct err err;
    ck_assert_msg(dl_node_change_members(replicas[leader].node, &change, &done, &err) == 0, "%s", err.text);
    advance(1000);
    return dl_node_members(replicas[leader].node);
}

START_TEST(a_list_of_members_gives_way_to_another_at_the_same_index)
{
    int old = await_leader();
    advance(100);
    isolate(old, true);
    ck_assert_int_eq(propose(old, NULL, "where the NOOP will be"), 0);
    pump();
    struct dl_members lost = *change_members(old, (struct dl_change){.remove = replicas[old].id});
    struct dl_change move = {.add = replicas[old].id, .address = {"elsewhere", 7}};
    advance(1000);
    ck_assert_uint_eq(change_members(await_leader(), move)->index, lost.index);
    isolate(old, false);
    advance(1000);
    const struct dl_members *members = dl_node_members(replicas[old].node);
    ck_assert(members->leaving == DL_NOBODY && members->address[old].port == 7);
}
END_TEST

int main(void)
{
    Suite *s = suite_create("dledger/node");
    TCase *t = tcase_create("node");
    tcase_set_timeout(t, 120);
    tcase_add_checked_fixture(t, cluster_begin, cluster_end);
    tcase_add_test(t, commits_on_all);
    tcase_add_test(t, followers_learn_late_only_of_bulk_entries);
    tcase_add_test(t, each_replica_refreshes_its_flush_mark_after_five_idle_milliseconds);
    tcase_add_test(t, a_follower_replays_until_it_has_what_was_committed_at_its_start);
    tcase_add_test(t, followers_refuse_proposals);
    tcase_add_test(t, not_committed_without_a_majority);
    tcase_add_test(t, own_disk_counts_like_others);
    tcase_add_test(t, killed_leader_is_replaced_and_comes_back);
    tcase_add_test(t, replaced_proposals_are_lost);
    tcase_add_test(t, undecided_proposal_may_still_be_committed);
    tcase_add_test(t, all_proposals_of_an_earlier_term_are_lost_at_once);
    tcase_add_test(t, replaced_by_an_entry_of_an_older_term);
    tcase_add_test(t, not_serving_before_the_noop);
    tcase_add_test(t, forgotten_waiters_are_not_called);
    tcase_add_test(t, each_of_many_may_be_forgotten);
    tcase_add_test(t, node_freed_with_waiters);
    tcase_add_test(t, bounds_of_what_waits);
    tcase_add_test(t, bounds_of_what_our_own_disk_has_not_taken);
    tcase_add_test(t, leader_whose_disk_hangs_is_replaced);
    tcase_add_test(t, gate_holds_until_the_hard_state_is_durable);
    tcase_add_test(t, a_vote_waits_although_its_term_is_durable);
    tcase_add_test(t, gate_holds_acknowledgements_too);
    tcase_add_test(t, what_waits_at_the_gate_is_bounded_and_keeps_its_order);
    tcase_add_test(t, candidate_says_nothing_in_a_term_that_is_not_durable);
    tcase_add_test(t, blank_follower_catches_up_from_disk);
    tcase_add_test(t, a_follower_gains_at_the_set_rate_though_more_is_written);
    tcase_add_test(t, a_follower_that_the_majority_needs_is_not_slowed);
    tcase_add_test(t, what_does_not_fit_into_a_push_is_not_kept);
    tcase_add_loop_test(t, entries_lost_on_the_way_are_read_again, 0, 4);
    tcase_add_test(t, a_log_that_is_cut_while_it_is_read_is_no_error);
    tcase_add_test(t, replay_is_bounded_per_turn);
    tcase_add_test(t, checkpoint_must_fit_the_log);
    tcase_add_test(t, transfer_hands_over);
    tcase_add_test(t, a_hand_over_to_followers_whose_hard_state_hangs_leaves_the_leader_in_office);
    tcase_add_test(t, a_disk_that_has_room_again_counts_as_one_with_room);
    tcase_add_test(t, who_has_nobody_to_hand_over_to_is_told);
    tcase_add_test(t, hooks_may_propose_and_transfer);
    tcase_add_test(t, what_a_hook_proposes_at_the_end_of_a_turn_gets_one);
    tcase_add_test(t, done_may_forget_others);
    tcase_add_test(t, damaged_pushes_are_dropped);
    tcase_add_test(t, a_damaged_entry_is_not_read_again_with_each_input);
    tcase_add_test(t, the_level_of_all_is_that_of_the_oldest_program);
    tcase_add_exit_test(t, an_entry_of_the_log_that_is_not_known_stops_the_process, 70);
    tcase_add_test(t, trim_forgets_and_a_blank_follower_is_told);
    tcase_add_test(t, a_list_of_members_gives_way_to_another_at_the_same_index);
    tcase_add_test(t, a_busy_replica_does_not_refresh_its_flush_mark);
    suite_add_tcase(s, t);
    SRunner *r = srunner_create(s);
    srunner_run_all(r, CK_NORMAL);
    int failed = srunner_ntests_failed(r);
    srunner_free(r);
    return failed ? EXIT_FAILURE : EXIT_SUCCESS;
}
