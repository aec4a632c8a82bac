/*
 * follow.c - the follower's side of replication (paper 5.3; dissertation 3.5).
 *
 *     begin        commit      verified     persisted     last
 *       |............|............|............|............|
 *
 * `verified` is how far our log is known to equal that of the leader of our term. What lies beyond may be
 * entries of an earlier leader that were never committed. We acknowledge min(verified, persisted) and commit
 * at most `verified`, whatever a message claims.
 *
 * Conflicting entries are removed only while no disk write is under way: the report of an old write could
 * otherwise not be told from that of a new one at the same index. Until our disk has caught up the leader's
 * entries are dropped; then we ask for them.
 */
#include "dledger/core/internal.h"

static dl_index_t lesser(dl_index_t a, dl_index_t b)
{
    return a < b ? a : b;
}

/* ---- Answers ---- */

static struct dl_push_rsp *reply(struct dl_core *core, enum dl_push push, uint64_t sent_ms)
{
    struct dl_push_rsp *rsp = &core_say(core, DL_MSG_PUSH_RSP, core->leader)->push_rsp;
    rsp->push = push;
    rsp->sent_ms = sent_ms;
    rsp->agreed = core->verified;
    rsp->agreed_term = trail_term(&core->trail, core->verified);
    rsp->joined = core->hard.joined;
    rsp->life = rsp->joined ? 0 : core->blank.life;
    rsp->disk_full = core->disk_full;
    rsp->rank = core->opts.rank;
    return rsp;
}

static void reply_match(struct dl_core *core, enum dl_push push, uint64_t sent_ms)
{
    struct dl_push_rsp *rsp = reply(core, push, sent_ms);
    rsp->success = true;
    rsp->match = core->acked = lesser(core->persisted, core->verified);
}

static void reply_mismatch(struct dl_core *core, enum dl_push push, uint64_t sent_ms, dl_index_t hint)
{
    struct dl_push_rsp *rsp = reply(core, push, sent_ms);
    rsp->hint_index = hint;
    rsp->hint_term = trail_term(&core->trail, hint);
}

/* ---- Questions ---- */

/* The host has checked the entries' bytes. Here we check that the message does not contradict itself. */
static bool push_is_sane(const struct dl_event *event)
{
    const struct dl_push_req *req = &event->msg->push_req;
    dl_term_t newest = event->msg->term;
    if (req->prev_index > CORE_INDEX_MAX || req->prev_term > newest ||
        (req->prev_index == 0) != (req->prev_term == 0))
        return false;
    if (req->push != DL_PUSH_APPEND)
        return req->push == DL_PUSH_COMMIT || req->push == DL_PUSH_COMPARE;
    if (!event->terms || req->first != req->prev_index + 1 || req->last < req->first ||
        req->last - req->first >= CORE_PUSH_ENTRIES_MAX)
        return false;
    dl_term_t term = req->prev_term > 0 ? req->prev_term : 1;
    for (uint64_t i = 0; i <= req->last - req->first; i++) {
        if (event->terms[i] < term || event->terms[i] > newest)
            return false;
        term = event->terms[i];
    }
    return true;
}

/* Consistency check: new entries are taken only if we have the entry before them, with the same term. Then
 * both logs are equal up to there (log matching, paper 5.3). What we have verified needs no look: the leader
 * has it, even if we have removed it from the front of our log meanwhile. */
static bool agrees_at_prev(const struct dl_core *core, const struct dl_push_req *req)
{
    return req->prev_index <= core->verified || (req->prev_index <= core->trail.last &&
                                                 trail_term(&core->trail, req->prev_index) == req->prev_term);
}

/* Put the entries of an APPEND that follows upon verified ground into the log. False: not now, or never. */
static bool take_entries(struct dl_core *core, const struct dl_event *event)
{
    const struct dl_push_req *req = &event->msg->push_req;
    /* Entries that we have already are skipped, never cut: the message may be an old one, and what follows
     * them may have been acknowledged since (paper 5.3; dissertation 3.5). */
    dl_index_t at = req->first > core->verified ? req->first : core->verified + 1;
    while (at <= lesser(req->last, core->trail.last) &&
           trail_term(&core->trail, at) == event->terms[at - req->first])
        at++;
    if (at <= req->last) {
        /* Terms never decrease along a log, so this message is corrupt or forged. */
        if (event->terms[at - req->first] < trail_term(&core->trail, at - 1))
            return false;
        /* Ours at this index is of another term: it was never committed, and goes, with all behind it (paper
         * 5.3). */
        if (at <= core->trail.last) {
            if (core->persisted < core->trail.last) {
                core->conflict_waits = true;
                return false;
            }
            trail_truncate(&core->trail, at);
            core->persisted = core->trail.last;
            core->out->truncate_from = at;
        }
        core->out->append_first = at;
        core->out->append_last = req->last;
        for (; at <= req->last; at++)
            trail_append(&core->trail, event->terms[at - req->first], 1);
    }
    if (req->last > core->verified)
        core->verified = req->last;
    return true;
}

/* A leader speaks in our term or a later one: follow it, and refuse other candidates for a while. That is
 * what its lease rests on (dissertation 4.2.3 and 6.4.1). False: it cannot be a leader. */
static bool accept_leader(struct dl_core *core, const struct dl_msg *msg)
{
    bool another = core->leader != DL_NOBODY && core->leader != msg->from;
    /* A term has one leader (election safety, paper 5.2). Two mean that the message is corrupt or forged. */
    if (msg->term == core->hard.term && (core->role == DL_LEADER || another))
        return false;
    /* So nobody but this one can win in its term: a candidate gives up (paper 5.2), and who leads an earlier term is
     * overtaken (paper 5.1). */
    if (msg->term > core->hard.term || core->leader != msg->from)
        core_become_follower(core, msg->term, msg->from);
    if (core->heard_ms > 0)
        silence_ended(core, core->now_ms - core->heard_ms);
    core->heard_ms = core->now_ms;
    uint64_t patience_ms = silence_patience_ms(core);
    core->loyal_until_ms = core->now_ms + patience_ms;
    core->election_due_ms = core_election_due(core) + patience_ms - core->opts.election_min_ms;
    if (msg->push_req.sent_ms > core->echo_ms)
        core->echo_ms = msg->push_req.sent_ms;
    return true;
}

/* A leader of an earlier term learns from our answer that its time is over (paper 5.1). */
static void refuse_old_leader(struct dl_core *core, const struct dl_msg *msg)
{
    struct dl_push_rsp *rsp = &core_say(core, DL_MSG_PUSH_RSP, msg->from)->push_rsp;
    rsp->push = msg->push_req.push;
    rsp->sent_ms = msg->push_req.sent_ms;
}

void follow_on_push(struct dl_core *core, const struct dl_event *event)
{
    const struct dl_msg *msg = event->msg;
    const struct dl_push_req *req = &msg->push_req;
    /* Our list is not asked: a learner may have been promoted by an entry that we lack. */
    if (!push_is_sane(event))
        return;
    if (msg->term < core->hard.term) {
        refuse_old_leader(core, msg);
        return;
    }
    if (!accept_leader(core, msg))
        return;
    doubt_on_push(core, msg);
    core->leader_promoted = msg->promoted;
    if (req->push != DL_PUSH_APPEND)
        core->source = req->source;
    /* A probe also reaches a store of another history, for which the leader's beginning means nothing. */
    if (req->push == DL_PUSH_COMMIT)
        core->leader_begin = req->begin;
    /* Our disk still writes entries that must go. We ask for the leader's when it has finished
     * (follow_on_persisted). */
    if (req->push == DL_PUSH_APPEND && core->conflict_waits)
        return;
    if (!agrees_at_prev(core, req)) {
        /* The leader asks about the last entry that it has forgotten, and goes no further back. */
        if (req->push == DL_PUSH_COMPARE && req->begin == req->prev_index + 1) {
            core->forgotten = req->prev_index;
            core->leader_begin = req->begin;
        }
        /* Say where to ask next (paper, end of 5.3). Terms never fall along a log, so before an entry of term 4 the
         * leader has none of term 5: our last entry of a term up to prev_term is the first that both logs can have. */
        dl_index_t hint = trail_agree(&core->trail, req->prev_index, req->prev_term);
        reply_mismatch(core, req->push, req->sent_ms, hint > core->verified ? hint : core->verified);
        return;
    }
    core->forgotten = 0;
    if (req->prev_index > core->verified)
        core->verified = req->prev_index;
    if (req->push == DL_PUSH_APPEND && !take_entries(core, event))
        return;
    /* What the leader has committed is committed here as far as our log is known to be the leader's (paper
     * 5.3). */
    dl_index_t commit = lesser(req->commit, core->verified);
    if (commit > core->commit)
        core->commit = commit;
    join_on_admission(core, msg);
    /* New entries are acknowledged when they are on disk: follow_on_persisted. */
    if (req->push != DL_PUSH_APPEND || core->persisted >= req->last)
        reply_match(core, req->push, req->sent_ms);
}

/* Committed entries are in every later leader's log, so any replica may hand them on. We take over the source's term:
 * only a leader of an earlier one can lack them. */
void follow_on_fetched(struct dl_core *core, const struct dl_event *event)
{
    const struct dl_msg *msg = event->msg;
    const struct dl_push_req *req = &msg->push_req;
    if (core->role != DL_FOLLOWER || core->superseded || !promotion_agrees(core, msg) ||
        msg->term < core->hard.term || msg->term > CORE_TERM_MAX || req->prev_index > core->commit ||
        !push_is_sane(event))
        return;
    if (msg->term > core->hard.term)
        core_become_follower(core, msg->term, DL_NOBODY);
    if (take_entries(core, event) && req->last > core->commit)
        core->commit = req->last;
}

void follow_on_persisted(struct dl_core *core)
{
    if (core->leader == DL_NOBODY)
        return;
    /* Entries may be removed now: have the leader send its own again. Otherwise tell it what has got onto the disk. */
    if (core->conflict_waits && core->persisted == core->trail.last) {
        core->conflict_waits = false;
        reply_mismatch(core, DL_PUSH_APPEND, core->echo_ms, core->verified);
    } else if (lesser(core->persisted, core->verified) > core->acked) {
        reply_match(core, DL_PUSH_APPEND, core->echo_ms);
    }
}
