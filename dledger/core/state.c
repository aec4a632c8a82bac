/*
 * state.c - the changes of the core's state that all its files make: stepping down, appending, adding a message.
 */
#include <string.h>

#include "dledger/core/internal.h"

/* splitmix64 (Steele, Lea, Flood 2014): any seed is good. */
uint64_t core_random(struct dl_core *core)
{
    uint64_t z = core->random += UINT64_C(0x9e3779b97f4a7c15);
    z = (z ^ (z >> 30)) * UINT64_C(0xbf58476d1ce4e5b9);
    z = (z ^ (z >> 27)) * UINT64_C(0x94d049bb133111eb);
    return z ^ (z >> 31);
}

/* Random, so that two replicas seldom stand at the same moment and split the votes (paper 5.2). */
uint64_t core_election_due(struct dl_core *core)
{
    uint64_t spread_ms = core->opts.election_max_ms - core->opts.election_min_ms;
    /* A barred replica lets the others go first. It must still stand, because it may have the only complete log. */
    uint64_t delay_ms = core->opts.rank == DL_RANK_BARRED ? core->opts.election_max_ms : 0;
    return core->now_ms + delay_ms + core->opts.election_min_ms + core_random(core) % (spread_ms + 1);
}

void core_become_follower(struct dl_core *core, dl_term_t term, dl_peer_t leader)
{
    ENSURE(term >= core->hard.term);
    /* While it led it waited for no leader. Its successor gets a whole election time-out to show itself. */
    if (core->role == DL_LEADER)
        core->election_due_ms = core_election_due(core);
    /* Each replica has one vote in each term (paper 5.2), so a new term gives it back. */
    if (term != core->hard.term) {
        core->hard.term = term;
        core->hard.vote = DL_NOBODY;
        core->heard_ms = 0;
    }
    core->role = DL_FOLLOWER;
    core->leader = leader;
    core->forced = false;
    core->term_start = 0;
    core->handover.target = DL_NOBODY;
    /* What is committed is in every later leader's log (leader completeness, paper 5.4). */
    core->verified = core->commit;
    core->forgotten = core->leader_begin = 0;
    core->acked = 0;
    core->echo_ms = 0;
    core->conflict_waits = false;
}

void core_begin_epoch(struct dl_core *core, dl_term_t last_term, bool by_crash)
{
    if (dl_epoch_of(core->hard.term) > dl_epoch_of(last_term))
        return;
    /* If the crash has taken all entries of an epoch, the new one stands for whatever began that. */
    bool is_only_cause = by_crash && !core->round.majority_is_lost &&
                         dl_epoch_of(trail_last_term(&core->trail)) == dl_epoch_of(last_term);
    dl_term_t first = dl_epoch_next_term(last_term, core->opts.started_wall_ms);
    core_become_follower(core, first + (is_only_cause ? DL_EPOCH_LOST_TAIL : 0), DL_NOBODY);
}

void core_append_own(struct dl_core *core, uint64_t count, bool may_delay_notice)
{
    core->out->append_first = core->trail.last + 1;
    trail_append(&core->trail, core->hard.term, count);
    core->out->append_last = core->trail.last;
    core->out->append_term = core->hard.term;
    if (!may_delay_notice)
        core->last_urgent = core->trail.last;
}

struct dl_msg *core_say(struct dl_core *core, enum dl_msg_type type, dl_peer_t to)
{
    ENSURE(core->out->msg_count < DL_UPDATE_MSGS_MAX);
    struct dl_msg *msg = &core->out->msgs[core->out->msg_count++];
    memset(msg, 0, sizeof *msg);
    msg->type = type;
    msg->from = core->opts.self;
    msg->to = to;
    msg->term = core->hard.term;
    msg->promoted = core->members.promotion.term;
    return msg;
}
