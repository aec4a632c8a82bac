/*
 * push.c - the leader's side of replication (paper 5.3, dissertation 3.5).
 *
 * A new leader does not know where its log and a follower's agree. It asks with a probe (COMPARE) that names
 * one of its own entries; the follower agrees, or answers with the last entry of its own that could be the
 * leader's as well. Both sides jump over whole terms, so a follower that is merely behind is found with two
 * probes, and each further probe crosses at least one term (paper, end of 5.3). Then entries are streamed in
 * pushes that do not wait for answers, inside a window (dissertation 10.2.2; progress.h).
 *
 * Answers state facts about one term's leader, therefore a late or repeated one is harmless: a match only
 * ever rises. A refusal is a hint where to probe and cannot lower a match. Only a lost disk does (join.c).
 */
#include <stddef.h>

#include "dledger/core/internal.h"

static struct progress *progress_of(struct dl_core *core, dl_peer_t peer)
{
    int slot = members_slot(&core->members, peer);
    return slot == MEMBERS_NO_SLOT || slot == core->self_slot ? NULL : &core->progress[slot];
}

/* No probe goes below what the peer has confirmed, nor below what we still have. */
static dl_index_t probe_floor(const struct dl_core *core, const struct progress *progress)
{
    dl_index_t removed = core->trail.begin - 1;
    return progress->match > removed ? progress->match : removed;
}

void push_start(struct dl_core *core)
{
    for (uint32_t i = 0; i < core->members.count; i++)
        progress_start(&core->progress[i], core->trail.last, core->now_ms);
    core->elected_ms = core->now_ms;
    core->heartbeat_due_ms = core->now_ms + core->opts.heartbeat_ms;
}

/* ---- What a majority has done ---- */

static uint64_t match_of(const struct progress *progress)
{
    return progress->match;
}

static uint64_t last_ack_of(const struct progress *progress)
{
    return progress->last_ack_ms;
}

static uint64_t lease_of(const struct progress *progress)
{
    return progress->lease_ms;
}

/* The largest value that a majority has reached: ours is `own`, that of a peer is fact(its progress), or 0
 * while the peer counts in no majority (join.c). */
static uint64_t majority_reached(const struct dl_core *core, uint64_t own,
                                 uint64_t (*fact)(const struct progress *progress))
{
    uint64_t value[DL_PEERS_MAX] = {0};
    for (uint32_t i = 0; i < core->members.count; i++) {
        const struct progress *progress = &core->progress[i];
        value[i] = (int)i == core->self_slot ? own : progress->joined ? fact(progress) : 0;
    }
    return members_reached(&core->members, value);
}

/* Commit rule: an entry is committed when a majority has it on disk AND it is of the leader's own term.
 * Entries of earlier terms are committed together with one of ours behind them, never by counting alone: a
 * majority may hold one of those and a later leader still overwrite it (paper 5.4.2 and figure 8). Our own
 * disk counts like any other, so the others may commit what we are still writing (dissertation 10.2.1). */
void push_advance_commit(struct dl_core *core)
{
    dl_index_t index = majority_reached(core, core->persisted, match_of);
    if (index > core->commit && trail_term(&core->trail, index) == core->hard.term)
        core->commit = index;
}

/* When the peer last gave us a reason to stay in office. Fenced replicas that have elected us join only once they have
 * our entries (fenced.c). If we gave up meanwhile, each election would add to what they lack. */
static uint64_t backed_ms(const struct dl_core *core, const struct progress *progress)
{
    bool catches_up = core->commit < core->term_start && progress->match < core->term_start;
    return progress->joined || catches_up ? progress->last_ack_ms : core->elected_ms;
}

/* Check-quorum: a leader gives up when no majority has answered it for an election time-out. It can commit
 * nothing, and another may lead already; its clients should look for that one (dissertation 6.2). */
bool push_quorum_alive(const struct dl_core *core)
{
    uint64_t spread_ms = core->opts.election_max_ms - core->opts.election_min_ms;
    uint64_t heard[DL_PEERS_MAX] = {0};
    for (int slot = 0; slot < (int)core->members.count; slot++)
        heard[slot] = slot == core->self_slot ? core->now_ms : backed_ms(core, &core->progress[slot]);
    uint64_t heard_ms = members_reached(&core->members, heard);
    return heard_ms + silence_patience_ms(core) + spread_ms > core->now_ms;
}

/* The lease: a leader may answer reads from its own state as long as nobody else can have been elected. A
 * voter that answered the push we sent at time t refuses all other candidates for election_min_ms, counted
 * from when it got the push, which is later than t. So with a majority of such answers we are the only leader
 * until t + election_min_ms, less what two clocks may drift apart in that time (dissertation 6.4.1). Nor does
 * the lease begin before our first entry is committed: until then we do not know everything that earlier
 * leaders committed (paper 8). */
bool dl_core_lease_valid(const struct dl_core *core, uint64_t now_ms)
{
    if (core->role != DL_LEADER || core->commit < core->term_start)
        return false;
    uint64_t drift_ms = core->opts.election_min_ms / 8 + 1;
    uint64_t since_ms = majority_reached(core, now_ms, lease_of);
    return since_ms > core->handover.void_until_ms &&
           since_ms + core->opts.election_min_ms > now_ms + drift_ms;
}

/* ---- Answers ---- */

/* Is this the answer to our latest probe? An earlier one asked about another place in the log. */
static bool answers_probe(const struct progress *progress, const struct dl_push_rsp *rsp)
{
    return progress->state == PROGRESS_PROBE_ASKED && rsp->push == DL_PUSH_COMPARE &&
           rsp->sent_ms >= progress->state_ms;
}

static void on_success(struct dl_core *core, struct progress *progress, const struct dl_push_rsp *rsp)
{
    progress_acked(progress, rsp->match, rsp->agreed, core->now_ms);
    /* The follower has the entry that the probe named. So the logs are equal up to there (log matching, paper 5.3), and
     * all that follows can be sent. */
    if (progress->state != PROGRESS_STREAM) {
        if (answers_probe(progress, rsp) && rsp->agreed >= probe_floor(core, progress))
            progress_stream(progress, rsp->agreed, core->now_ms);
        return;
    }
    /* A push was lost without the connection noticing: the follower answers a question that we asked an
     * election time-out after the last entry went out, and still lacks entries. Find out where it is. */
    if (rsp->agreed + 1 < progress->next && rsp->sent_ms >= progress->moved_ms + core->opts.election_min_ms)
        progress_compare(progress, rsp->agreed, probe_floor(core, progress));
}

/* The logs differ where we asked: ask further back (paper 5.3). Of our entries before that place only those
 * of the follower's hint_term, or older, can be in its log as well; all others are skipped. */
static void on_refusal(struct dl_core *core, struct progress *progress, const struct dl_push_rsp *rsp)
{
    dl_index_t probe = progress->next - 1;
    dl_index_t floor = probe_floor(core, progress);
    dl_index_t agreed = trail_agree(&core->trail, rsp->hint_index, rsp->hint_term);
    if (progress->state != PROGRESS_STREAM) {
        /* At the floor nothing is left to try: the follower needs entries that we have removed, and will fetch a
         * snapshot (follow.c). The next heartbeat asks again. */
        if (answers_probe(progress, rsp) && probe > floor)
            progress_compare(progress, agreed < probe ? agreed : probe - 1, floor);
        /* Refused while entries are on their way: one push was lost and the next ones found a gap, or the follower
         * could not take them yet (follow.c, conflict_waits). */
    } else if (rsp->sent_ms >= progress->state_ms && progress_inflight(progress) > 0) {
        progress_compare(progress, agreed < probe ? agreed : probe, floor);
    }
}

/* No follower of ours says this: the answer is damaged or forged. */
static bool is_absurd(const struct dl_core *core, const struct dl_push_rsp *rsp)
{
    return rsp->sent_ms > core->now_ms || rsp->agreed > core->trail.last || rsp->match > rsp->agreed;
}

/* Returns true if the follower's log is of another history. A follower assumes that the leader has all that it has
 * committed. That is wrong if its store is from before a restore, and its acknowledgements would then count for
 * entries that it lacks. */
static bool is_foreign(const struct dl_core *core, const struct dl_push_rsp *rsp)
{
    return rsp->agreed_term != 0 && rsp->agreed + 1 >= core->trail.begin &&
           rsp->agreed_term != trail_term(&core->trail, rsp->agreed);
}

/* A peer has answered. If a majority is complete with it, remember how long there had been none: silence.c learns from
 * that how slow this group can be without anybody being dead. */
static void note_answer(struct dl_core *core, struct progress *progress)
{
    uint64_t before_ms = majority_reached(core, core->now_ms, last_ack_of);
    progress->last_ack_ms = core->now_ms;
    uint64_t after_ms = majority_reached(core, core->now_ms, last_ack_of);
    if (after_ms > before_ms)
        silence_ended(core, after_ms - before_ms);
}

void push_on_reply(struct dl_core *core, const struct dl_event *event)
{
    const struct dl_msg *msg = event->msg;
    const struct dl_push_rsp *rsp = &msg->push_rsp;
    /* Somebody knows a later term, so another replica was or will be elected: we no longer lead (paper 5.1). */
    if (msg->term > core->hard.term) {
        core_become_follower(core, msg->term, DL_NOBODY);
        return;
    }
    /* An answer to what we sent as leader of an earlier term says nothing about this one. */
    if (core->role != DL_LEADER || msg->term < core->hard.term)
        return;
    struct progress *progress = progress_of(core, msg->from);
    if (is_foreign(core, rsp)) {
        progress->foreign = true;
        core->out->foreign = msg->from;
    }
    if (progress->foreign || is_absurd(core, rsp))
        return;
    join_on_word(core, progress, rsp);
    /* We sent the push before we learned that the peer lost its disk: what it acknowledges may be gone. */
    if (rsp->sent_ms <= progress->blank.since_ms)
        return;
    note_answer(core, progress);
    progress->disk_full = rsp->disk_full;
    progress->lacks_room = rsp->lacks_room;
    progress->rank = rsp->rank;
    /* From when it got that push on, the peer refuses other candidates: its part of our lease (dissertation 6.4.1).
     * What was sent before its connection was lost does not count, see push_on_unsent. */
    if (rsp->sent_ms > progress->lease_ms && rsp->sent_ms > progress->lost_ms)
        progress->lease_ms = rsp->sent_ms;
    if (rsp->success)
        on_success(core, progress, rsp);
    else
        on_refusal(core, progress, rsp);
    push_advance_commit(core);
}

void push_on_unsent(struct dl_core *core, dl_peer_t peer)
{
    struct progress *progress = progress_of(core, peer);
    if (!progress)
        return;
    progress->foreign = false; /* It may come back with another store. */
    /* A peer that has not joined may come back with yet another empty disk: nothing it acknowledged counts
     * on. */
    if (!progress->joined)
        progress->match = progress->seen = 0;
    if (progress->state == PROGRESS_STREAM || !progress->joined)
        progress_compare(progress, progress->match, probe_floor(core, progress));
    progress->state = PROGRESS_PROBE_LATER;
    /* The peer may have seen its end of the connection reset. Then it takes us for dead and is no longer
     * loyal, so its part of the lease ends here. Its answers to pushes from before say nothing about that. */
    progress->lease_ms = 0;
    progress->lost_ms = core->now_ms;
}

/* The entry that a peer was to get next is gone from our log: begin with the first that is left. If the peer lacks
 * those before it, it refuses, and its host fetches a snapshot. */
void push_on_trim(struct dl_core *core)
{
    for (uint32_t i = 0; i < core->members.count; i++)
        if (core->progress[i].next < core->trail.begin)
            progress_compare(&core->progress[i], 0, probe_floor(core, &core->progress[i]));
}

/* ---- Sending ---- */

/* There are entries that the peer has not been sent, and its window is not full.
 *
 * A learner waits until our first entry is committed. If we died while the learner alone had it, its log would be the
 * best, though it cannot stand for election. A voter that holds an earlier leader's list, in which the learner votes,
 * could then neither win nor let another one win. A standby fetches its entries (standby.c). */
static bool can_push(const struct dl_core *core, const struct progress *progress)
{
    ptrdiff_t slot = progress - core->progress;
    bool waits =
        !core->members.voter[slot] && (core->commit < core->term_start || core->members.standby[slot]);
    return !waits && progress->next <= core->trail.last &&
           progress_has_room(progress, core->opts.window_entries, core->opts.window_bytes);
}

/* The part of the commit index that the peer can use: it must have been sent the entries. */
static dl_index_t commit_for(const struct dl_core *core, const struct progress *progress)
{
    return core->commit < progress->next ? core->commit : progress->next - 1;
}

static void say_push(struct dl_core *core, uint32_t slot, enum dl_push push, dl_index_t prev)
{
    core_say(core, DL_MSG_PUSH_REQ, core_peer(core, slot))->push_req = (struct dl_push_req){
        .push = push,
        .prev_index = prev,
        .prev_term = trail_term(&core->trail, prev),
        .commit = core->commit,
        .begin = core->trail.begin,
        .end = core->trail.last,
        .admit = push == DL_PUSH_COMMIT && join_may_admit(core, slot),
        .sent_ms = core->now_ms,
        .source = standby_source(core, slot),
    };
}

/* Ask where the logs agree: when the question is new, and again with each heartbeat until the peer answers. */
static void flush_probe(struct dl_core *core, uint32_t slot)
{
    struct progress *progress = &core->progress[slot];
    if (progress->state != PROGRESS_PROBE_DUE && !core->heartbeat_now)
        return;
    say_push(core, slot, DL_PUSH_COMPARE, progress->next - 1);
    progress_asked(progress, core->now_ms);
}

/* The commit index rides on pushes of entries. Without any to send, news of it go in a push without entries,
 * as heartbeats do (paper 5.2). Notices that may be delayed are rate-limited: under load, more entries follow soon. */
static void flush_stream(struct dl_core *core, uint32_t slot)
{
    struct progress *progress = &core->progress[slot];
    bool pushable = can_push(core, progress);
    bool news = commit_for(core, progress) > progress->told_commit && !pushable &&
                (core->members.voter[slot] || !core->members.standby[slot]);
    bool urgent = progress->told_commit < core->last_urgent;
    bool notice_now = news && (urgent || core->now_ms >= progress->next_notice_ms);
    if (notice_now)
        progress->next_notice_ms = core->now_ms + core->opts.commit_notice_ms;
    if (core->heartbeat_now || notice_now) {
        /* The term of an entry below begin - 1 is forgotten; index 0 always agrees. */
        say_push(core, slot, DL_PUSH_COMMIT, progress->match + 1 >= core->trail.begin ? progress->match : 0);
        progress->told_commit = commit_for(core, progress);
    } else if (news && progress->next_notice_ms < core->push_due_ms) {
        core->push_due_ms = progress->next_notice_ms;
    }
    if (pushable)
        core->out->push_mask |= 1u << slot;
}

void push_flush(struct dl_core *core)
{
    core->push_due_ms = core->heartbeat_due_ms;
    for (uint32_t i = 0; i < core->members.count; i++) {
        if ((int)i == core->self_slot || core->progress[i].foreign)
            continue;
        if (core->progress[i].state == PROGRESS_STREAM)
            flush_stream(core, i);
        else
            flush_probe(core, i);
    }
}

bool dl_core_push_begin(struct dl_core *core, dl_peer_t peer, uint64_t now_ms, struct dl_msg *msg)
{
    struct progress *progress = core->role == DL_LEADER ? progress_of(core, peer) : NULL;
    if (!progress || !can_push(core, progress))
        return false;
    if (now_ms > core->now_ms)
        core->now_ms = now_ms;
    uint64_t room = core->opts.window_entries - progress_inflight(progress);
    if (room > CORE_PUSH_ENTRIES_MAX)
        room = CORE_PUSH_ENTRIES_MAX;
    uint64_t left = core->trail.last - progress->next + 1;
    *msg = (struct dl_msg){
        .type = DL_MSG_PUSH_REQ,
        .from = core->opts.self,
        .to = peer,
        .term = core->hard.term,
        .promoted = core->members.promotion.term,
        .push_req =
            {
                .push = DL_PUSH_APPEND,
                .prev_index = progress->next - 1,
                .prev_term = trail_term(&core->trail, progress->next - 1),
                .first = progress->next,
                .last = progress->next - 1 + (left < room ? left : room),
                .commit = core->commit,
                .sent_ms = core->now_ms,
            },
    };
    return true;
}

void dl_core_push_done(struct dl_core *core, dl_peer_t peer, dl_index_t last, uint32_t bytes)
{
    ENSURE(core->role == DL_LEADER);
    struct progress *progress = progress_of(core, peer);
    ENSURE(progress);
    ENSURE(last <= core->trail.last);
    progress_sent(progress, last, bytes, core->now_ms);
    progress->told_commit = commit_for(core, progress);
}

bool dl_core_peer_view(const struct dl_core *core, dl_peer_t peer, struct dl_peer_view *view)
{
    int slot = members_slot(&core->members, peer);
    if (core->role != DL_LEADER || slot == MEMBERS_NO_SLOT)
        return false;
    const struct progress *progress = &core->progress[slot];
    bool self = slot == core->self_slot;
    *view = (struct dl_peer_view){
        .match = self ? core->persisted : progress->match,
        .next = self ? core->trail.last + 1 : progress->next,
        .last_ack_ms = self ? core->now_ms : progress->last_ack_ms,
        .inflight_entries = self ? 0 : (uint32_t)progress_inflight(progress),
        .inflight_bytes = self ? 0 : (uint32_t)progress->inflight_bytes,
        .comparing = !self && progress->state != PROGRESS_STREAM,
        .joined = self || progress->joined,
        .is_barred = (self ? core->opts.rank : progress->rank) == DL_RANK_BARRED,
        .foreign = !self && progress->foreign,
        .lacks_room = !self && progress->lacks_room,
    };
    return true;
}
