/*
 * core.c - the door of the consensus core: takes one event, lets the files beside it decide, fills the
 * update.
 *
 * A step is: the event, then (as leader) what is to be said to the peers, then the invariants. Nothing in a
 * step fails half-way: the only memory it may need is reserved at its start.
 */
#include "common/base/err.h"
#include "common/base/mem.h"
#include "dledger/core/internal.h"

/* ---- Time ---- */

/* A learner, or a replica that has not joined or is in doubt, does not stand for election. It only no longer claims to
 * know a leader. */
static void forget_leader(struct dl_core *core)
{
    core_become_follower(core, core->hard.term, DL_NOBODY);
    if (doubt_holds(core)) {
        core->election_due_ms = core_election_due(core);
        doubt_ask(core);
    } else if (core->is_voter && !promotion_is_missing(core)) {
        /* A voter that has not joined may belong to a group that begins: it asks the others what they have (join.c). */
        core->election_due_ms = core->now_ms + core->opts.heartbeat_ms;
        join_ask(core);
    } else {
        core->election_due_ms = core_election_due(core);
    }
}

/* Silence is judged by ticks only: before a tick the host hands in all messages that had arrived, and among
 * them may be the heartbeat that is missed. */
static void on_tick(struct dl_core *core, const struct dl_event *event)
{
    (void)event;
    if (core->role == DL_LEADER) {
        /* A leader that no majority answers gives up (dissertation 6.2). */
        if (!push_quorum_alive(core))
            core_become_follower(core, core->hard.term, DL_NOBODY);
    } else if (core->now_ms >= core->election_due_ms) {
        /* Who has heard no leader for an election time-out takes it for dead, and stands for election (paper 5.2). */
        if (join_has_vote(core))
            vote_stand(core);
        else
            forget_leader(core);
    }
}

/* A leader speaks to everybody once in heartbeat_ms at least, or they would stand for election (paper 5.2). */
static void look_at_heartbeat(struct dl_core *core)
{
    core->heartbeat_now = core->role == DL_LEADER && core->now_ms >= core->heartbeat_due_ms;
    if (core->heartbeat_now)
        core->heartbeat_due_ms = core->now_ms + core->opts.heartbeat_ms;
}

static uint64_t lesser(uint64_t a, uint64_t b)
{
    return a < b ? a : b;
}

static uint64_t next_wake(const struct dl_core *core)
{
    if (core->role != DL_LEADER)
        return lesser(core->election_due_ms, core->now_ms + (uint64_t)SILENCE_LOOK * core->opts.heartbeat_ms);
    return core->handover.target == DL_NOBODY ? core->push_due_ms
                                              : lesser(core->handover.deadline_ms, core->push_due_ms);
}

/* ---- Events ---- */

/* A replica that was away does not know who was added meanwhile, and that one may lead, or need its vote (dissertation
 * 4.1). Answers count only from members: one that was removed must not end a term with them. */
static bool is_heard(const struct dl_core *core, const struct dl_msg *msg)
{
    if (msg->to != core->opts.self || msg->from == core->opts.self || msg->from == DL_NOBODY)
        return false;
    return msg->type == DL_MSG_PUSH_REQ || msg->type == DL_MSG_VOTE_REQ || msg->type == DL_MSG_HAVE_REQ ||
           msg->type == DL_MSG_PROMOTION || members_slot(&core->members, msg->from) != MEMBERS_NO_SLOT;
}

static void on_have_answer(struct dl_core *core, const struct dl_event *event)
{
    if (doubt_holds(core))
        doubt_on_answer(core, event->msg);
    else
        join_on_answer(core, event);
}

static void on_message(struct dl_core *core, const struct dl_event *event)
{
    static void (*const handlers[])(struct dl_core *, const struct dl_event *) = {
        [DL_MSG_VOTE_REQ] = vote_on_request,        [DL_MSG_VOTE_RSP] = vote_on_reply,
        [DL_MSG_PUSH_REQ] = follow_on_push,         [DL_MSG_PUSH_RSP] = push_on_reply,
        [DL_MSG_TIMEOUT_NOW] = vote_on_timeout_now, [DL_MSG_HAVE_REQ] = join_on_question,
        [DL_MSG_HAVE_RSP] = on_have_answer,         [DL_MSG_PROMOTION] = promotion_on_notice,
    };
    const struct dl_msg *msg = event->msg;
    if (!msg || !is_heard(core, msg) || msg->term > CORE_TERM_MAX)
        return;
    uint32_t type = (uint32_t)msg->type;
    /* Term 0 is that of a replica which never saw an election. It can only ask, or say, what is in its log. */
    if (msg->term == 0 && type != DL_MSG_HAVE_REQ && type != DL_MSG_HAVE_RSP)
        return;
    if (type < sizeof handlers / sizeof handlers[0] && handlers[type] && promotion_admits(core, msg))
        handlers[type](core, event);
}

/* Only a leader appends what clients send (paper 5.3). While it hands over it takes nothing new, or the target would
 * never have its whole log (dissertation 3.10). */
static void on_submit(struct dl_core *core, const struct dl_event *event)
{
    if (core->role != DL_LEADER || core->handover.target != DL_NOBODY || event->count == 0 ||
        event->count > DL_SUBMIT_MAX || core->trail.last > CORE_INDEX_MAX - event->count) {
        core->out->refused = true;
        return;
    }
    core_append_own(core, event->count, event->may_delay_notice);
}

/* The report may be late: its entry was removed meanwhile, or another one stands in its place. Then it says
 * nothing about what is on disk now. */
static void on_log_persisted(struct dl_core *core, const struct dl_event *event)
{
    if (event->index <= core->persisted || event->index > core->trail.last ||
        trail_term(&core->trail, event->index) != event->term)
        return;
    core->persisted = event->index;
    if (core->role == DL_LEADER)
        push_advance_commit(core);
    else
        follow_on_persisted(core);
}

static void on_hard_persisted(struct dl_core *core, const struct dl_event *event)
{
    core->hard_durable = event->hard;
    vote_on_hard_persisted(core);
}

/* The kernel of a killed process resets its connections at once. If that was our leader, ask at once whether
 * an election could be won. Those who still hear the leader say no, and no term is raised, so a mere network
 * accident costs nothing. */
static void on_peer_reset(struct dl_core *core, const struct dl_event *event)
{
    if (core->role == DL_LEADER) {
        push_on_unsent(core, event->peer);
    } else if (event->peer != DL_NOBODY && event->peer == core->leader) {
        core_become_follower(core, core->hard.term, DL_NOBODY);
        core->loyal_until_ms = 0;
        if (join_has_vote(core) && core->opts.rank != DL_RANK_BARRED)
            vote_stand(core);
    }
}

static void on_promote(struct dl_core *core, const struct dl_event *event)
{
    dl_term_t term = 0;
    core->out->verdict = promotion_check(core, event, &term);
    if (core->out->verdict == DL_CHANGE_UNDER_WAY && !core->forced)
        vote_stand_forced(core, event->site, term);
}

static void on_promotion(struct dl_core *core, const struct dl_event *event)
{
    promotion_learn(core, event->promotion);
}

static void on_transfer(struct dl_core *core, const struct dl_event *event)
{
    transfer_on_request(core, event->peer);
}

static void on_push_unsent(struct dl_core *core, const struct dl_event *event)
{
    if (core->role == DL_LEADER)
        push_on_unsent(core, event->peer);
}

static void on_disk_full(struct dl_core *core, const struct dl_event *event)
{
    core->disk_full = event->disk_full;
}

static void on_rank(struct dl_core *core, const struct dl_event *event)
{
    core->opts.rank = event->rank;
}

static void on_peer_up(struct dl_core *core, const struct dl_event *event)
{
    if (members_slot(&core->members, event->peer) == MEMBERS_NO_SLOT || event->peer == core->opts.self)
        return;
    promotion_on_up(core, event->peer);
    if (doubt_holds(core))
        doubt_ask(core);
    else
        join_on_up(core, event->peer);
}

static void dispatch(struct dl_core *core, const struct dl_event *event)
{
    static void (*const handlers[])(struct dl_core *, const struct dl_event *) = {
        [DL_EV_TICK] = on_tick,
        [DL_EV_MESSAGE] = on_message,
        [DL_EV_SUBMIT] = on_submit,
        [DL_EV_LOG_PERSISTED] = on_log_persisted,
        [DL_EV_HARD_PERSISTED] = on_hard_persisted,
        [DL_EV_PEER_RESET] = on_peer_reset,
        [DL_EV_TRANSFER] = on_transfer,
        [DL_EV_PUSH_UNSENT] = on_push_unsent,
        [DL_EV_PEER_UP] = on_peer_up,
        [DL_EV_DISK_FULL] = on_disk_full,
        [DL_EV_CHANGE] = change_on_request,
        [DL_EV_SWITCH] = change_on_switch,
        [DL_EV_PROMOTE] = on_promote,
        [DL_EV_PROMOTION] = on_promotion,
        [DL_EV_FETCHED] = follow_on_fetched,
        [DL_EV_RANK] = on_rank,
    };
    uint32_t type = (uint32_t)event->type;
    ENSURE(type < sizeof handlers / sizeof handlers[0]);
    ENSURE(handlers[type]);
    handlers[type](core, event);
}

/* ---- The door ---- */

/* Terms that the event could add to the trail as new runs, and one for our own NOOP. */
static uint32_t runs_needed(const struct dl_event *event)
{
    const struct dl_msg *msg = event->msg;
    uint32_t runs = 1;
    if ((event->type != DL_EV_MESSAGE && event->type != DL_EV_FETCHED) || !msg ||
        msg->type != DL_MSG_PUSH_REQ)
        return runs;
    const struct dl_push_req *req = &msg->push_req;
    if (req->push != DL_PUSH_APPEND || !event->terms || req->last < req->first ||
        req->last - req->first >= CORE_PUSH_ENTRIES_MAX)
        return runs;
    for (uint64_t i = 0; i <= req->last - req->first; i++)
        runs += i == 0 || event->terms[i] != event->terms[i - 1];
    return runs;
}

static void fill_update(struct dl_core *core)
{
    struct dl_update *out = core->out;
    out->hard_changed = !dl_hard_equal(core->hard, core->told.hard);
    out->hard = core->hard;
    out->commit = core->commit;
    out->role = core->role;
    out->term = core->hard.term;
    out->leader = core->leader;
    dl_term_t superseded_by = core->superseded ? core->learned.term : 0;
    out->role_changed = core->role != core->told.role || core->hard.term != core->told.term ||
                        core->leader != core->told.leader || superseded_by != core->told.superseded_by ||
                        (core->source.peer != DL_NOBODY) != core->told.has_source;
    out->wake_ms = core->wake_ms = next_wake(core);
    core->told.hard = core->hard;
    core->told.role = core->role;
    core->told.term = core->hard.term;
    core->told.leader = core->leader;
    core->told.superseded_by = superseded_by;
    core->told.has_source = core->source.peer != DL_NOBODY;
}

void dl_core_step(struct dl_core *core, const struct dl_event *event, struct dl_update *update)
{
    const struct core_before before = {.term = core->hard.term, .commit = core->commit};
    memset(update, 0, sizeof *update);
    core->out = update;
    if (event->now_ms > core->now_ms)
        core->now_ms = event->now_ms;
    trail_reserve(&core->trail, runs_needed(event));

    silence_forgive_sleep(core);
    dispatch(core, event);
    if (core->hard.fenced && !core->superseded)
        fenced_advance(core);
    if (doubt_holds(core))
        doubt_advance(core);
    look_at_heartbeat(core);
    if (core->role == DL_LEADER) {
        join_advance(core);
        change_advance(core);
        transfer_advance(core);
        standby_advance(core);
        push_flush(core);
    }
    if (update->append_first != 0)
        core->hard.restored = false;
    fill_update(core);
    core->out = NULL;
    core_check(core, &before);
}

/* ---- Making one ---- */

static bool opts_valid(const struct dl_core_opts *opts)
{
    return members_valid(&opts->members) && members_slot(&opts->members, opts->self) != MEMBERS_NO_SLOT &&
           (opts->preferred == DL_NOBODY || members_is_voter(&opts->members, opts->preferred)) &&
           opts->heartbeat_ms >= 1 && opts->heartbeat_ms <= opts->election_min_ms / 2 &&
           opts->election_max_ms > opts->election_min_ms && opts->window_entries >= 1 &&
           opts->window_bytes >= 1;
}

static bool start_valid(const struct dl_core_start *start)
{
    return start->begin_index >= 1 && start->end_index >= start->begin_index - 1 &&
           start->end_index <= CORE_INDEX_MAX && start->hard.term <= CORE_TERM_MAX &&
           (start->begin_prev_term == 0) == (start->begin_index == 1) &&
           start->commit >= start->begin_index - 1 && start->commit <= start->end_index &&
           trail_runs_valid(start) && (!start->members || members_valid(start->members)) &&
           (start->run_count == 0 || start->runs[start->run_count - 1].term <= CORE_TERM_MAX) &&
           start->begin_prev_term <= CORE_TERM_MAX;
}

/* When does a replica that starts first stand for election, or ask the others? And how long does it refuse its vote,
 * because it may have promised it to a leader that it does not remember? */
static void set_first_times(struct dl_core *core, const struct dl_core_start *start)
{
    const struct dl_core_opts *opts = &core->opts;
    core->election_due_ms = core_election_due(core);
    /* It may have heard a leader, and promised it loyalty, a moment before it stopped. */
    if (core->hard.term > 0)
        core->loyal_until_ms = start->now_ms + opts->election_min_ms;
    if (join_is_alone(core) || (core->is_voter && !core->hard.joined))
        core->election_due_ms = start->now_ms; /* lead, or ask what the others have, at once */
    else if (core->hard.term == 0)
        /* A group that never had a term has no leader to wait for. Its members try one after another, as soon
         * as their connections can be there. */
        core->election_due_ms =
            start->now_ms + (uint64_t)opts->heartbeat_ms * (1 + (uint64_t)core->self_slot);
}

int dl_core_new(const struct dl_core_opts *opts, const struct dl_core_start *start, struct dl_core **out)
{
    if (!opts_valid(opts) || !start_valid(start))
        return ERR_INVALID;
    struct dl_core *core = mem_new(1, sizeof *core);
    core->opts = *opts;
    core->trusted = start->trust_empty;
    dl_core_set_members(core, &opts->members);
    bool began_alone = join_is_alone(core) && !opts->newcomer;
    if (start->members)
        dl_core_set_members(core, start->members);
    core->random = opts->seed ^ ((uint64_t)opts->self << 32);
    core->now_ms = core->wake_ms = start->now_ms;
    core->hard = core->hard_durable = core->told.hard = start->hard;
    core->told.term = start->hard.term;
    trail_init(&core->trail, start);
    /* Entries can outlive the term they came with, when both were being written at the crash. Nothing was
     * said in that term: the host's gate held it back. Take the term up again; the first update has it
     * written. */
    if (trail_last_term(&core->trail) > core->hard.term) {
        core->hard.term = trail_last_term(&core->trail);
        core->hard.vote = DL_NOBODY;
    }
    core->persisted = start->end_index;
    core->commit = core->verified = start->commit;
    core->role = DL_FOLLOWER;
    core->learned = start->superseded_by;
    core->superseded = promotion_is_missing(core);
    /* Whether an empty store is new or lost its entries is not known from inside (join.c). But the only voter has
     * nobody who could know it better, and an operator may say that it is all right. The list of the log is
     * not enough to tell: a replica that is being refilled passes through lists of long ago. */
    if ((began_alone && join_is_alone(core)) || start->trust_empty)
        core->hard.joined = true;
    /* The log is that of a backup, or has lost its end. The only voter cannot get a doubted batch back. */
    bool is_cut = !start->hard.joined || (join_is_alone(core) && doubt_holds(core));
    if (core->hard.joined && is_cut && core->trail.last > 0)
        core_begin_epoch(core, trail_last_term(&core->trail), start->hard.joined || start->hard.fenced);
    if (doubt_holds(core))
        doubt_advance(core);
    set_first_times(core, start);
    if (!core->hard.joined)
        core->blank.life = core_random(core);
    *out = core;
    return 0;
}

void dl_core_free(struct dl_core *core)
{
    if (!core)
        return;
    trail_release(&core->trail);
    free(core);
}

/* ---- Facts for the host ---- */

bool dl_core_is_transferring(const struct dl_core *core)
{
    return core->role == DL_LEADER && core->handover.target != DL_NOBODY;
}

bool dl_core_is_passive(const struct dl_core *core)
{
    return core->superseded || core->source.peer != DL_NOBODY ||
           members_is_standby(&core->members, core->opts.self);
}

void dl_core_view(const struct dl_core *core, struct dl_core_view *view)
{
    *view = (struct dl_core_view){
        .role = core->role,
        .term = core->hard.term,
        .leader = core->leader,
        .vote = core->hard.vote,
        .begin = core->trail.begin,
        .last = core->trail.last,
        .persisted = core->persisted,
        .commit = core->commit,
        .last_term = trail_last_term(&core->trail),
        .term_start = core->term_start,
        .forgotten = core->role == DL_FOLLOWER ? core->forgotten : 0,
        .leader_begin = core->role == DL_FOLLOWER && !core->superseded ? core->leader_begin : 0,
        .joined = core->hard.joined,
        .fenced = core->hard.fenced,
        .in_doubt = doubt_holds(core),
        .unheard = doubt_holds(core) ? doubt_unheard(core) : fenced_unheard(core),
        .transferring = dl_core_is_transferring(core),
        .source = core->source,
        .promoted = dl_core_promotion(core)->term,
        .leader_promoted = core->leader_promoted,
        .superseded = core->superseded,
        .elections = core->elections,
    };
}

dl_term_t dl_core_term_at(const struct dl_core *core, dl_index_t index)
{
    return trail_term(&core->trail, index);
}

void dl_core_trim(struct dl_core *core, dl_index_t index)
{
    if (index < core->trail.begin)
        return;
    ENSURE(index <= core->commit);
    trail_trim(&core->trail, index);
    /* What is gone need not get onto our disk any more. */
    if (core->persisted < index)
        core->persisted = index;
    if (core->role == DL_LEADER)
        push_on_trim(core);
}
