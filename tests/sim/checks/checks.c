/*
 * checks.c - see checks.h. The canonical history is the sequence of entries as first applied by anyone: entry
 * i of it must be entry i for everybody.
 */
#include "tests/sim/checks/checks.h"

#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "broker/pipeline/request/shared_walk.h"
#include "common/base/crc.h"
#include "common/base/mem.h"
#include "tests/sim/checks/checks_private.h"
#include "tests/sim/checks/expiry.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/history.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/checks/logged.h"
#include "tests/sim/checks/monitors.h"
#include "tests/sim/clients/clients.h"
#include "tests/sim/clients/draining.h"
#include "tests/sim/clients/resets.h"
#include "tests/sim/clients/spooling.h"
#include "tests/sim/replica/replica.h"

/* Longest election time-outs without an answer after which no leader holds on. */
#define PATIENCE_ELECTIONS 4u
#define MATCH_WINDOW       64u
#define MATCH_EVERY        64u  /* turns between two looks at log matching */
#define DIGEST_EVERY       256u /* entries between two looks at whole states */

/* ---- Raft and store ----------------------------------------------------------------------------------- */

static dl_peer_t *leader_of(struct checks *c, dl_term_t term)
{
    for (uint64_t i = c->leaders.count; i-- > ring_first(&c->leaders);) {
        struct leader_row *row = ring_at(&c->leaders, i);
        if (row->term == term)
            return &row->leader;
    }
    uint64_t at = ring_add(&c->leaders, &(struct leader_row){.term = term}, sizeof(struct leader_row));
    return &((struct leader_row *)ring_at(&c->leaders, at))->leader;
}

/* The term that a message commits its sender to: the one it names, save that pre-votes speak of one that is
 * not there yet. */
static dl_term_t term_spoken_of(const struct dl_msg *msg)
{
    if (msg->type == DL_MSG_VOTE_REQ && msg->vote_req.pre)
        return msg->vote_req.forced ? 0 : msg->term - 1;
    return msg->type == DL_MSG_VOTE_RSP && msg->vote_rsp.pre && msg->vote_rsp.granted ? 0 : msg->term;
}

/* The medium is looked at when the term is a new one; it does not fall within a life. */
static void check_term_durable(struct checks *c, struct replica *r, const struct dl_msg *msg)
{
    struct replica_row *row = row_of(c, r);
    dl_term_t term = term_spoken_of(msg);
    if (row->durable_term < term)
        row->durable_term = checks_durable_hard(c, r).term;
    if (row->durable_term < term)
        world_fail(c->w, "R7: n%u says message %d in term %llu, but its medium says term %llu", msg->from - 1,
                   msg->type, (unsigned long long)term, (unsigned long long)row->durable_term);
}

static void check_acknowledges_what_it_has(struct checks *c, struct replica *r, const struct dl_msg *msg)
{
    if (msg->type == DL_MSG_PUSH_RSP && msg->push_rsp.success &&
        msg->push_rsp.match > row_of(c, r)->persisted)
        world_fail(c->w, "R8: n%u acknowledges index %llu and has %llu on disk", msg->from - 1,
                   (unsigned long long)msg->push_rsp.match, (unsigned long long)row_of(c, r)->persisted);
}

static void note_vote(struct replica_row *candidate, dl_term_t term, dl_peer_t voter)
{
    if (term > candidate->votes_term) {
        candidate->votes_term = term;
        candidate->votes = 0;
    }
    candidate->votes |= term == candidate->votes_term ? set_of(voter) : 0;
}

void checks_on_send(struct checks *c, const struct dl_msg *msg)
{
    struct replica *r = c->w->replica[msg->from - 1];
    bool speaks_of_vote = (msg->type == DL_MSG_VOTE_RSP && msg->vote_rsp.granted && !msg->vote_rsp.pre) ||
                          (msg->type == DL_MSG_VOTE_REQ && !msg->vote_req.pre);
    dl_peer_t vote = msg->type == DL_MSG_VOTE_REQ ? msg->from : msg->to;
    struct dl_hard hard;
    check_term_durable(c, r, msg);
    check_acknowledges_what_it_has(c, r, msg);
    if (msg->type == DL_MSG_PUSH_REQ && msg->push_req.push == DL_PUSH_APPEND &&
        members_is_standby(dl_node_members(replica_node(r)), msg->to))
        world_fail(c->w, "M5: n%u pushes entries to the standby n%u", msg->from - 1, msg->to - 1);
    if (!speaks_of_vote)
        return;
    note_vote(&c->replicas[vote - 1], msg->term, msg->from);
    hard = checks_durable_hard(c, r);
    if (hard.term < msg->term || (hard.term == msg->term && hard.vote != vote))
        world_fail(c->w,
                   "R7: n%u speaks of its vote for n%u in term %llu, but its medium says term %llu, vote n%d",
                   msg->from - 1, vote - 1, (unsigned long long)msg->term, (unsigned long long)hard.term,
                   (int)hard.vote - 1);
}

/* While a leader may read by its lease nobody else is elected, save a candidate of an earlier term that hears
 * late that it has won. */
static void check_leases(struct checks *c, struct replica *elected, dl_term_t term)
{
    for (uint32_t i = 0; i < c->w->replicas; i++) {
        struct replica *r = c->w->replica[i];
        struct dl_node_status s;
        if (r == elected || !replica_alive(r) || !dl_node_can_read(replica_node(r)))
            continue;
        dl_node_status(replica_node(r), &s);
        if (s.core.term < term)
            world_fail(c->w, "B9: n%u leads in term %llu while n%u still has a lease",
                       replica_id(elected) - 1, (unsigned long long)term, replica_id(r) - 1);
    }
}

/* Nor does one who was replaced get a lease afterwards, by whatever late word. */
static void check_lease(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    if (v->role == DL_LEADER && v->term < c->newest_term && dl_node_can_read(replica_node(r)))
        world_fail(c->w, "B9: n%u, leader of term %llu, has a lease; n%u was elected in term %llu",
                   replica_id(r) - 1, (unsigned long long)v->term, *leader_of(c, c->newest_term) - 1,
                   (unsigned long long)c->newest_term);
}

static void check_votes(struct checks *c, struct replica *r, dl_term_t term)
{
    struct replica_row *row = row_of(c, r);
    struct list own = list_of(dl_node_members(replica_node(r)), 0);
    set_t voters = own.promoted == term ? own.voters : row->list.voters;
    note_vote(row, term, replica_id(r));
    if (!is_majority(row->votes, voters) || !(voters & set_of(replica_id(r))))
        world_fail(c->w, "M4: n%u leads term %llu with the votes %x of the voters %x", replica_id(r) - 1,
                   (unsigned long long)term, row->votes, voters);
}

void checks_on_changed(struct checks *c, struct replica *r, const struct dl_node_status *s)
{
    struct replica_row *row = row_of(c, r);
    struct dl_hard hard;
    if (s->core.role != DL_LEADER || row->leads == s->core.term)
        return;
    c->w->count.leaders++;
    forgetting_on_elected(c->w->forgetting, r);
    if (*leader_of(c, s->core.term) != DL_NOBODY && *leader_of(c, s->core.term) != replica_id(r))
        world_fail(c->w, "R1: n%u and n%u both lead in term %llu", *leader_of(c, s->core.term) - 1,
                   replica_id(r) - 1, (unsigned long long)s->core.term);
    hard = checks_durable_hard(c, r);
    if (hard.term != s->core.term || hard.vote != replica_id(r))
        world_fail(c->w, "R7: n%u leads term %llu, but its medium says term %llu, vote n%d",
                   replica_id(r) - 1, (unsigned long long)s->core.term, (unsigned long long)hard.term,
                   (int)hard.vote - 1);
    check_votes(c, r, s->core.term);
    check_leases(c, r, s->core.term);
    *leader_of(c, s->core.term) = replica_id(r);
    if (s->core.term > c->newest_term)
        c->newest_term = s->core.term;
    row->leads = s->core.term;
    row->last = s->core.last;
    /* What was committed in this term or a later one is not its business: it may hear late that it has won. */
    dl_index_t must = c->applied;

    while (must > 0 && entry_at(c, must)->commit_term >= s->core.term)
        must--;
    if (s->core.last < must)
        world_fail(c->w, "R4: n%u leads term %llu with a log up to %llu; %llu was committed",
                   replica_id(r) - 1, (unsigned long long)s->core.term, (unsigned long long)s->core.last,
                   (unsigned long long)must);
}

/* What a leader itself declares committed is of its own term (Raft figure 8). */
static void check_commits_own_term(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    if (v->commit < v->term_start)
        world_fail(c->w, "R4: n%u, leader of term %llu from index %llu on, commits up to %llu by counting",
                   replica_id(r) - 1, (unsigned long long)v->term, (unsigned long long)v->term_start,
                   (unsigned long long)v->commit);
}

/* Committed entries are in this log with the canonical term; looks at a few behind the end of what is
 * canonical. */
static void check_has_committed(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    dl_index_t last = v->commit < c->applied ? v->commit : c->applied;
    struct dl_entry e;
    if (last == 0 || dl_store_entry(replica_store(r), last, &e) != 0)
        return;
    if (e.term != entry_at(c, last)->term || e.pos != entry_at(c, last)->pos)
        world_fail(c->w, "R6: n%u has term %llu at committed index %llu, canonical is %llu",
                   replica_id(r) - 1, (unsigned long long)e.term, (unsigned long long)last,
                   (unsigned long long)entry_at(c, last)->term);
    buf_unref(e.buf);
}

/* Returns the index up to which these two need not be compared again, since committed entries do not change. */
static dl_index_t note_compared(struct checks *c, struct replica *a, struct replica *b)
{
    struct compared *last = &row_of(c, a)->compared[replica_id(b) - 1];
    struct compared now = {MIN(row_of(c, a)->commit, row_of(c, b)->commit),
                           replica_incarnation(a) + replica_incarnation(b)};
    dl_index_t done = last->incarnations == now.incarnations ? last->commit : 0;
    *last = row_of(c, b)->compared[replica_id(a) - 1] = now;
    return done;
}

/* Below the highest index where two logs have the same term they are the same (a window of it). */
static void check_matching(struct checks *c, struct replica *a, struct replica *b)
{
    struct dl_store_view va, vb;
    struct dl_entry ea, eb;
    bool agreed = false;
    dl_index_t done = note_compared(c, a, b);
    dl_store_view(replica_store(a), &va);
    dl_store_view(replica_store(b), &vb);
    for (dl_index_t i = va.last < vb.last ? va.last : vb.last, n = 0; i > done && n < MATCH_WINDOW;
         i--, n++) {
        if (dl_store_entry(replica_store(a), i, &ea) != 0)
            return;
        if (dl_store_entry(replica_store(b), i, &eb) != 0) {
            buf_unref(ea.buf);
            return;
        }
        if (ea.term == eb.term) {
            agreed = true;
            if (ea.len != eb.len || ea.pos != eb.pos ||
                memcmp(ea.buf->data + ea.offset, eb.buf->data + eb.offset, ea.len) != 0)
                world_fail(c->w, "R3: n%u and n%u differ at index %llu of term %llu", replica_id(a) - 1,
                           replica_id(b) - 1, (unsigned long long)i, (unsigned long long)ea.term);
        } else if (agreed) {
            world_fail(c->w, "R3: n%u and n%u agree above index %llu and differ there", replica_id(a) - 1,
                       replica_id(b) - 1, (unsigned long long)i);
        }
        buf_unref(ea.buf);
        buf_unref(eb.buf);
    }
}

/* Has it reported this very entry durable? Of what is no longer in memory, or of a process that is down, the
 * index must do. */
static bool has_durable(struct checks *c, struct replica *r, dl_index_t index, dl_term_t term)
{
    struct dl_entry e;
    bool same;
    if (row_of(c, r)->persisted < index)
        return index <= row_of(c, r)->had;
    if (!replica_alive(r) || dl_store_entry(replica_store(r), index, &e) != 0)
        return true;
    same = e.term == term;
    buf_unref(e.buf);
    return same;
}

/* What a leader declares committed is of its own term; with the entry goes all before it. In a turn in
 * which it has appended a list, the commit may have come before that or after it. */
static void check_majority_has(struct checks *c, const struct dl_core_view *v, set_t voters_before,
                               set_t voters)
{
    set_t have = checks_who_has(c, v->commit, v->term);
    if (!is_majority(have, voters_before) && !is_majority(have, voters))
        world_fail(c->w, "R8: index %llu is committed, but durable on %x of the voters %x only",
                   (unsigned long long)v->commit, have, voters);
}

/* Who leads without a majority that answers gives up, after the longest patience that dledger/core/silence.c allows
 * and some heartbeats for the next look. One that was paused meanwhile looks when it is back. */
static void check_quorum(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    struct replica_row *row = row_of(c, r);
    set_t answer = 0;
    uint32_t looks_us = 3 * c->w->tune.heartbeat_ms * MS;
    struct dl_peer_view peer;
    for (dl_peer_t p = 1; v->role == DL_LEADER && p <= c->w->replicas; p++)
        if (dl_node_peer_view(replica_node(r), p, &peer) &&
            peer.last_ack_ms + PATIENCE_ELECTIONS * c->w->tune.election_max_ms >= replica_now_ms(r))
            answer |= set_of(p);
    if (v->role != DL_LEADER || is_majority(answer, row->list.voters) || replica_paused_us(r) > 0)
        row->alone_us = 0;
    else if (row->alone_us == 0)
        row->alone_us = c->w->now_us;
    else if (c->w->now_us > row->alone_us + looks_us && c->w->now_us < row->alone_us + 2 * looks_us)
        world_fail(c->w, "L2: n%u leads term %llu although no majority answers it", replica_id(r) - 1,
                   (unsigned long long)v->term);
}

/* Lately enough for the leader to hand over to it. */
static bool somebody_answers(struct checks *c, struct replica *r)
{
    struct dl_peer_view peer;
    for (dl_peer_t p = 1; p <= c->w->replicas; p++)
        if (p != replica_id(r) && (row_of(c, r)->list.voters & set_of(p)) &&
            dl_node_peer_view(replica_node(r), p, &peer) &&
            peer.last_ack_ms + c->w->tune.election_min_ms > replica_now_ms(r))
            return true;
    return false;
}

/* Who leads with a disk that hangs hands over, or tries to, again and again. One that was paused meanwhile
 * begins anew. */
static void check_disk(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    struct replica_row *row = row_of(c, r);
    uint64_t election_us = c->w->tune.election_max_ms * MS, now_us = c->w->now_us;
    bool stuck = v->role == DL_LEADER && v->persisted < v->commit && v->persisted == row->own_persisted &&
                 !v->transferring && now_us < row->turn_us + election_us && somebody_answers(c, r);
    row->turn_us = now_us;
    row->own_persisted = v->persisted;
    if (!stuck)
        row->stuck_us = 0;
    else if (row->stuck_us == 0)
        row->stuck_us = now_us;
    else if (now_us > row->stuck_us + 4 * election_us)
        world_fail(c->w, "L3: n%u leads term %llu although its disk has hung at index %llu for %llu ms",
                   replica_id(r) - 1, (unsigned long long)v->term, (unsigned long long)v->persisted,
                   (unsigned long long)((now_us - row->stuck_us) / MS));
}

/* For B27: without the replicas in doubt and the blank or fenced ones, no majority is left. */
static void note_doubt(struct checks *c, struct replica *r, const struct dl_core_view *v)
{
    set_t self = set_of(replica_id(r)), voters = row_of(c, r)->list.voters;
    /* In a group that has shrunk to one voter, the doubt ends before the first turn. */
    c->w->has_unprovable_tail |= c->w->starts_in_doubt[replica_id(r) - 1] && voters == self;
    c->w->starts_in_doubt[replica_id(r) - 1] = false;
    c->in_doubt = (c->in_doubt & ~self) | (v->in_doubt ? self : 0);
    c->unjoined = (c->unjoined & ~self) | (v->joined ? 0 : self);
    for (uint32_t i = 0; v->in_doubt && i < c->w->replicas; i++)
        if (replica_runs(c->w->replica[i]) &&
            !replica_alive(c->w->replica[i])) /* It cannot open its store. */
            c->unjoined |= set_of(replica_id(c->w->replica[i]));
    set_t sound = voters & ~(c->in_doubt | c->unjoined);
    if ((c->in_doubt & voters) && (c->unjoined & voters) && !is_majority(sound, voters))
        c->w->has_unprovable_tail = true;
}

void checks_after_turn(struct checks *c, struct replica *r)
{
    struct replica_row *row = row_of(c, r);
    struct dl_node_status s;
    dl_node_status(replica_node(r), &s);
    set_t voters_before = row->list.voters;
    row->list = roster_look(c->w->roster, r, &s.core);
    if (s.core.commit < row->commit)
        world_fail(c->w, "R6: n%u's commit index fell from %llu to %llu", replica_id(r) - 1,
                   (unsigned long long)row->commit, (unsigned long long)s.core.commit);
    if (s.core.last < s.core.commit || s.applied > s.core.commit)
        world_fail(c->w, "R6: n%u has last %llu, commit %llu, applied %llu", replica_id(r) - 1,
                   (unsigned long long)s.core.last, (unsigned long long)s.core.commit,
                   (unsigned long long)s.applied);
    if (s.core.role == DL_LEADER && row->leads == s.core.term && s.core.last < row->last)
        world_fail(c->w, "R2: n%u leads term %llu and its log shrank from %llu to %llu", replica_id(r) - 1,
                   (unsigned long long)s.core.term, (unsigned long long)row->last,
                   (unsigned long long)s.core.last);
    if (s.serving && (s.core.role != DL_LEADER || s.core.term_start == 0 || s.applied < s.core.term_start))
        world_fail(c->w, "R9: n%u serves in term %llu before its first entry %llu is applied (%llu)",
                   replica_id(r) - 1, (unsigned long long)s.core.term, (unsigned long long)s.core.term_start,
                   (unsigned long long)s.applied);
    if (s.core.commit > row->commit) {
        if (s.core.role == DL_LEADER) {
            check_majority_has(c, &s.core, voters_before, row->list.voters);
            check_commits_own_term(c, r, &s.core);
        }
        check_has_committed(c, r, &s.core);
    }
    note_doubt(c, r, &s.core);
    check_lease(c, r, &s.core);
    check_quorum(c, r, &s.core);
    check_disk(c, r, &s.core);
    if (s.core.persisted < row->persisted) { /* a branch that was never committed has been cut off */
        if (row->persisted_term != 0 && row->persisted <= c->applied &&
            entry_at(c, row->persisted)->term == row->persisted_term)
            world_fail(c->w, "R6: n%u had committed entries up to %llu on disk and cut off those behind %llu",
                       replica_id(r) - 1, (unsigned long long)row->persisted,
                       (unsigned long long)s.core.persisted);
        c->w->count.replaced += row->persisted - s.core.persisted;
        row->persisted = s.core.persisted;
        row->persisted_term = 0;
        if (row->synced > row->persisted)
            note_all_synced(row);
    }
    row->commit = s.core.commit;
    row->last = s.core.last;
    row->applied = s.applied;
    if (++row->turns % MATCH_EVERY != 0)
        return;
    for (uint32_t i = 0; i < c->w->replicas; i++) {
        if (c->w->replica[i] != r && replica_alive(c->w->replica[i]))
            check_matching(c, r, c->w->replica[i]);
    }
}

/* ---- what is applied ---------------------------------------------------------------------------------- */

/* `e` is a whole entry, or one send of a shared one. */
static void tell_histories(struct checks *c, struct replica *r, const struct dl_entry *e,
                           const struct state_result *result)
{
    struct message m;
    later_on_apply(c->w->later, r, e, result);
    if (!result || result->code != 0 || result->repeated)
        return;
    if (c->w->cluster) { /* It has none of the usual clients. */
        monitors_on_apply(c->w, r, e);
        return;
    }
    resets_on_apply(c->w->resets, r, e);
    draining_on_apply(c->w->draining, r, e);
    bool has_messages = command_is_messages(e->kind);
    if (has_messages && (logged_read(dl_entry_body(e), dl_entry_body_len(e), &m) != 0 ||
                         m.queue_id >= (int32_t)SIM_QUEUES_MAX)) {
        world_fail(c->w, "B3: n%u applies a message that cannot be read", replica_id(r) - 1);
        return;
    }
    if (!has_messages || !str_is(m.topic, SIM_TOPIC)) {
        monitors_on_apply(c->w, r, e);
        return;
    }
    expiry_on_stored(c->w->expiry, &m, e->pos + DL_RECORD_HEAD);
    spooling_on_stored(c->w->spooling, &m);
    history_stored(c->w->history, r, &m, result->queue_offset, e->pos + DL_RECORD_HEAD);
}

static uint64_t last_timer_due_ms(const struct state *s)
{
    struct due *rows = mem_new(state_agenda_count(s) + 1, sizeof *rows);
    uint32_t count = state_agenda(s, rows, state_agenda_count(s));
    uint64_t last_ms = 0;
    for (uint32_t i = 0; i < count; i++)
        last_ms = rows[i].half ? last_ms : rows[i].due_ms;
    free(rows);
    return last_ms;
}

/* The wait can begin again, because a message may be stored after its due time. */
static void watch_upgraded_timers(struct world *w, const struct state *s)
{
    if (w->level < LEVEL_OWED && state_level(s) >= LEVEL_OWED)
        w->upgraded_timers_due_ms = last_timer_due_ms(s);
    struct due first;
    if (w->upgraded_timers_due_ms > 0 && state_agenda(s, &first, 1) > 0 &&
        first.due_ms <= w->upgraded_timers_due_ms)
        w->upgraded_timers_until_us = NEVER;
    else if (w->upgraded_timers_until_us == NEVER)
        w->upgraded_timers_until_us = w->now_us;
}

/* First to apply this index: it becomes canonical. */
static void add_canonical(struct checks *c, struct replica *r, const struct dl_entry *e,
                          const struct state_result *result, uint32_t crc)
{
    struct dl_node_status first;
    dl_node_status(replica_node(r), &first);
    struct entry_row row = {e->term, e->pos, e->kind, e->len, crc, first.core.term};
    c->applied = ring_add(&c->entries, &row, sizeof row) + 1;
    roster_on_apply(c->w->roster, e);
    watch_upgraded_timers(c->w, replica_state(r));
    c->w->level = state_level(replica_state(r));
    if (!command_is_shared(e->kind)) {
        tell_histories(c, r, e, result);
        return;
    }
    c->w->count.shared_entries++;
    for (struct shared_walk walk = shared_walk_of(e, result); shared_walk_next(&walk);)
        tell_histories(c, r, &walk.entry, &walk.result);
}

/* At the end the replicas may be equal again, because what they differed in is gone. */
static void check_state(struct checks *c, struct replica *r, dl_index_t index)
{
    uint64_t number = index / DIGEST_EVERY - 1, digest = state_digest(replica_state(r));
    if (number == c->digests.count)
        ring_add(&c->digests, &digest, sizeof digest);
    else if (*(uint64_t *)ring_at(&c->digests, number) != digest)
        world_fail(c->w, "R11: n%u has applied %llu and has another state than the first who did",
                   replica_id(r) - 1, (unsigned long long)index);
}

void checks_on_apply(struct checks *c, struct replica *r, const struct dl_entry *e,
                     const struct state_result *result)
{
    uint32_t crc = crc32c(0, dl_entry_body(e), dl_entry_body_len(e));
    const struct entry_row *row;
    if (e->index > c->applied + 1) {
        world_fail(c->w, "R5: n%u applies %llu, nobody has applied %llu", replica_id(r) - 1,
                   (unsigned long long)e->index, (unsigned long long)c->applied + 1);
        return;
    }
    if (e->index % DIGEST_EVERY == 0)
        check_state(c, r, e->index);
    if (e->index == c->applied + 1) {
        add_canonical(c, r, e, result, crc);
        return;
    }
    row = entry_at(c, e->index);
    if (row->term != e->term || row->kind != e->kind || row->len != e->len || row->pos != e->pos ||
        row->crc != crc)
        world_fail(c->w, "R5: n%u applies another entry at index %llu: term %llu, was %llu",
                   replica_id(r) - 1, (unsigned long long)e->index, (unsigned long long)e->term,
                   (unsigned long long)row->term);
}

void checks_on_history_lost(struct checks *c, dl_index_t kept)
{
    ENSURE(kept <= c->applied);
    c->applied = c->entries.count = kept;
    c->digests.count = kept / DIGEST_EVERY;
    memset(c->replicas, 0, sizeof c->replicas);
}

/* Nobody gets these entries from another replica any more. */
void checks_on_forgotten(struct checks *c, struct replica *r, dl_pos_t before)
{
    dl_index_t last = c->applied;
    while (last > 0 && entry_at(c, last)->pos >= before)
        last--;
    if (last > 0 && !has_durable(c, r, last, entry_at(c, last)->term))
        world_fail(c->w, "B15: the log is forgotten up to entry %llu; n%u has %llu", (unsigned long long)last,
                   replica_id(r) - 1, (unsigned long long)row_of(c, r)->persisted);
}

/* ---- questions ---------------------------------------------------------------------------------------- */

set_t checks_who_has(struct checks *c, dl_index_t index, dl_term_t term)
{
    set_t have = 0;
    for (dl_peer_t id = 1; id <= c->w->replicas; id++)
        have |= has_durable(c, c->w->replica[id - 1], index, term) ? set_of(id) : 0;
    return have;
}

bool checks_has_committed(struct checks *c, struct replica *r, dl_index_t index)
{
    return row_of(c, r)->persisted >= index && has_durable(c, r, index, entry_at(c, index)->term);
}

bool checks_is_committed(const struct checks *c, dl_index_t index, dl_term_t term)
{
    return index <= c->applied && entry_at(c, index)->term == term;
}

dl_peer_t checks_leader_of(struct checks *c, dl_term_t term)
{
    return *leader_of(c, term);
}

struct list checks_list_of(struct checks *c, struct replica *r)
{
    return row_of(c, r)->list;
}

/* ---- the end ------------------------------------------------------------------------------------------ */

uint64_t checks_entries_behind(struct checks *c)
{
    dl_index_t least = c->applied;
    for (dl_peer_t id = 1; id <= c->w->replicas; id++)
        if (roster_has(c->w->roster, id) && c->replicas[id - 1].applied < least)
            least = c->replicas[id - 1].applied;
    return c->applied - least;
}

bool checks_converged(struct checks *c)
{
    struct list list = roster_committed(c->w->roster);
    for (dl_peer_t id = 1; id <= c->w->replicas; id++) {
        struct replica *r = c->w->replica[id - 1];
        if (roster_has(c->w->roster, id) &&
            (!replica_alive(r) || state_applied(replica_state(r)) != c->applied))
            return false;
    }
    return !list_is_changing(&list) && !(checks_who_is_blank(c) & list.members);
}

static bool has_totals_of(struct replica *r, struct replica *first)
{
    for (int i = 0; i < TOTALS; i++)
        if (state_total(replica_state(r), (enum state_total)i) !=
            state_total(replica_state(first), (enum state_total)i))
            return false;
    return true;
}

/* A replica that has the queue's first block in memory knows the exact offset. One that has not knows the block. */
static bool begins_alike(const struct state *s, const struct state *other, uint32_t queue_id)
{
    struct offset_range a = state_offset_at(s, state_topic(s, STR("t")), queue_id, 0);
    struct offset_range b = state_offset_at(other, state_topic(other, STR("t")), queue_id, 0);
    if (a.low < a.high && b.low < b.high)
        return a.high == b.high;
    return a.low <= b.high && b.low <= a.high;
}

static bool shows_queues_of(struct replica *r, struct replica *first)
{
    for (uint32_t i = 0; i < SIM_QUEUES_MAX; i++) {
        uint64_t min = 0, max = 0, first_min = 0, first_max = 0;
        int rc = state_queue_bounds(replica_state(r), STR("t"), i, &min, &max);
        if (rc != state_queue_bounds(replica_state(first), STR("t"), i, &first_min, &first_max) ||
            max != first_max || (rc == 0 && !begins_alike(replica_state(r), replica_state(first), i)))
            return false;
    }
    return true;
}

void checks_at_end(struct checks *c)
{
    struct replica *first = roster_first(c->w->roster);
    uint64_t digest = state_digest(replica_state(first));
    for (uint32_t i = replica_id(first); i < c->w->replicas; i++) {
        if (!roster_has(c->w->roster, i + 1))
            continue;
        if (state_digest(replica_state(c->w->replica[i])) != digest)
            world_fail(c->w, "R11: n%u and another applied the same and have different states", i);
        if (!has_totals_of(c->w->replica[i], first)) /* not part of the digest */
            world_fail(c->w, "R11: n%u and another applied the same and have counted differently", i);
        if (!shows_queues_of(c->w->replica[i], first))
            world_fail(c->w, "R11: n%u and another applied the same and their queues begin elsewhere", i);
    }
}

struct checks *checks_new(struct world *w)
{
    struct checks *c = calloc(1, sizeof *c);
    ENSURE(c != NULL);
    c->w = w;
    return c;
}

void checks_free(struct checks *c)
{
    ring_release(&c->leaders);
    ring_release(&c->entries);
    ring_release(&c->digests);
    free(c);
}
