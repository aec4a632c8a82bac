/*
 * node.c - the driver of one replica: an input comes in, the core decides, the node carries the decision out
 * in one fixed order. See node.h.
 *
 * The order (reasons in dledger/core/core.h): hard state, truncate, append, messages, pushes, apply, timer.
 * The gate: while the newest term and vote are not on disk, messages wait in a ring and pushes are only
 * remembered; when the disk has reported, they leave before anything newer. A held message is late, which
 * Raft bears like any slow network; a message sent too early could be forgotten by a crash. No I/O, no clock,
 * no globals here: the simulator runs this file unchanged.
 */
#include "dledger/node.h"

#include <inttypes.h>
#include <stdlib.h>
#include <string.h>
#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "dledger/node_private.h"
#include "dledger/store/members_record.h"

struct dl_event node_event(struct dl_node *n, enum dl_event_type type)
{
    return (struct dl_event){.type = type, .now_ms = n->now_ms(n->clock_arg)};
}

/* ---- carrying out ---- */

static void carry_hard(struct dl_node *n, const struct dl_update *u)
{
    if (!u->hard_changed)
        return;
    if (u->tail_in_doubt) {
        n->counters.tails_in_doubt++;
        LOG_ERROR(
            "a majority has lost power: the newest messages may be lost, unless they were sent as strict",
            "self=n%u term=%" PRIu64, n->self - 1, u->hard.term);
    }
    if (u->hard.joined && !n->hard_wanted.joined && n->members.count > 1)
        LOG_INFO("joined the group", "self=n%u term=%" PRIu64, n->self - 1, u->hard.term);
    if (n->first_term == 0)
        n->first_term = u->hard.term;
    n->hard_wanted = u->hard;
    dl_store_save_hard(n->store, u->hard);
}

/* An entry that the core has made: a list of members, or a NOOP. */
static void append_own(struct dl_node *n, const struct dl_update *u)
{
    const struct dl_members *list = u->append_members;
    struct buf *buf = buf_new(DL_RECORD_HEAD + (list ? DL_MEMBERS_BYTES_MAX : 0));
    memset(buf->data, 0, DL_RECORD_HEAD);
    buf->len = DL_RECORD_HEAD + (list ? dl_members_encode(list, buf->data + DL_RECORD_HEAD) : 0);
    dl_pos_t pos;
    dl_store_append(n->store, u->append_first, u->append_term, list ? DL_KIND_MEMBERSHIP : DL_KIND_NOOP, buf,
                    &pos);
    n->end_pos = pos + buf->len;
    buf_unref(buf);
}

static dl_pos_t log_end(const struct dl_node *n)
{
    struct dl_store_view view;
    dl_store_view(n->store, &view);
    return view.end_pos;
}

static void carry_log(struct dl_node *n, const struct dl_update *u, const struct incoming *in)
{
    if (u->truncate_from) { /* what may be cut is in memory: nothing that was read from disk has to be dropped */
        LOG_INFO("uncommitted entries removed", "self=n%u from=%" PRIu64 " leader=n%u term=%" PRIu64,
                 n->self - 1, u->truncate_from, u->leader - 1, u->term);
        dl_store_truncate(n->store, u->truncate_from);
        n->persisted_pos = log_end(n); /* the core cuts only while the whole log is on disk (core/follow.c) */
    }
    if (!u->append_first)
        return;
    if (u->append_noop || u->append_members) {
        ENSURE(u->append_first == u->append_last);
        append_own(n, u);
    } else if (u->role == DL_LEADER) {
        node_propose_append(n, u->append_first, u->append_last, u->append_term);
    } else {
        ENSURE(in && in->buf);
        struct err err;
        if (dl_store_append_records(n->store, in->buf, in->offset, in->len, u->append_first, &err))
            fatal("the log of this replica differs from the leader's before entry %" PRIu64
                  " although their terms agree: %s",
                  u->append_first, err.text);
    }
}

static void send_now(struct dl_node *n, const struct dl_msg *msg)
{
    struct dl_msg out = *msg;
    /* Each response asks the store: at full speed, its reserve would not last until the next periodic check. */
    if (out.type == DL_MSG_PUSH_RSP) {
        struct dl_space space;
        dl_store_space(n->store, &space);
        out.push_rsp.lacks_room = !space.room;
    }
    n->transport->send(n->transport->impl, &out, NULL, 0);
}

static void hold(struct dl_node *n, const struct dl_msg *msg)
{
    if (n->held_count == NODE_HELD_MAX) {
        n->held_first = (n->held_first + 1) % NODE_HELD_MAX;
        n->held_count--;
    }
    n->held[(n->held_first + n->held_count++) % NODE_HELD_MAX] = *msg;
}

static void release_held(struct dl_node *n)
{
    while (n->held_count > 0 && node_gate_open(n)) {
        struct dl_msg msg = n->held[n->held_first];
        n->held_first = (n->held_first + 1) % NODE_HELD_MAX;
        n->held_count--;
        send_now(n, &msg);
    }
}

static void carry_messages(struct dl_node *n, const struct dl_update *u)
{
    for (uint32_t i = 0; i < u->msg_count; i++) {
        if (node_gate_open(n) && n->held_count == 0)
            send_now(n, &u->msgs[i]);
        else
            hold(n, &u->msgs[i]);
    }
}

/* Ask the owner for the next tick. If it will tick earlier than that anyway, we ask again then: a follower's deadline
 * moves with each heartbeat, and setting the timer each time would be for nothing. */
static void ask_wake(struct dl_node *n)
{
    uint64_t wish = n->apply_more ? n->now_ms(n->clock_arg) : MIN(n->wake_ms, n->idle_due_ms);
    if (wish >= n->asked_ms)
        return;
    n->asked_ms = wish;
    n->wake_at(n->clock_arg, wish);
}

/* Are the records that came with an APPEND good, and those which it names? Fills n->terms for the core. */
static bool records_good(struct dl_node *n, const struct dl_msg *msg, const struct incoming *in)
{
    const struct dl_push_req *req = &msg->push_req;
    struct err err;
    int rc = ERR_MALFORMED;
    if (!in || !in->buf)
        err_set(&err, rc, "push without records");
    else
        rc = dl_records_check(n->group, in->buf->data + in->offset, in->len, req->first, req->last, n->terms,
                              DL_PUSH_ENTRIES_MAX, &err);
    if (rc == 0)
        return true;
    if (rc == ERR_VERSION)
        fatal("%s", err.text);
    n->counters.records_refused++;
    if ((n->counters.records_refused & (n->counters.records_refused - 1)) == 0)
        LOG_WARN("push refused",
                 "self=n%u from=n%u first=%" PRIu64 " last=%" PRIu64 " refused=%" PRIu64 " why=\"%s\"",
                 n->self - 1, msg->from - 1, req->first, req->last, n->counters.records_refused, err.text);
    return false;
}

/* Hand one event to the core and do what it says. A hook that is called meanwhile may bring the next event, which is
 * queued: steps do not nest. */
static void step_one(struct dl_node *n, const struct dl_event *given, const struct incoming *in)
{
    struct dl_event event = *given;
    if (event.msg && event.msg->type == DL_MSG_PUSH_REQ && event.msg->push_req.push == DL_PUSH_APPEND) {
        if (!records_good(n, event.msg, in))
            return;
        event.terms = n->terms;
    }
    if (event.type == DL_EV_HARD_PERSISTED) {
        n->hard_durable = event.hard;
        release_held(n);
    }
    struct dl_update *u = &n->update;
    dl_core_step(n->core, &event, u);
    bool role_changed = u->role_changed;
    if (event.type == DL_EV_SUBMIT && u->refused)
        node_propose_refused(n);
    if (event.type == DL_EV_CHANGE || event.type == DL_EV_SWITCH || event.type == DL_EV_PROMOTE)
        n->verdict = u->verdict;
    if (u->slept_ms >= NODE_TELL_SLEPT_MS)
        LOG_WARN_EVERY(10000, "this process was not run, the machine is overloaded or was stopped",
                       "self=n%u ms=%" PRIu64, n->self - 1, u->slept_ms);
    if (u->foreign != DL_NOBODY)
        LOG_ERROR("a replica has the store of another history, and is left out: run `mqrecover rejoin` there",
                  "self=n%u peer=n%u", n->self - 1, u->foreign - 1);
    if (u->disk_hangs)
        LOG_WARN("own disk hangs, handing over", "self=n%u term=%" PRIu64 " commit=%" PRIu64, n->self - 1,
                 u->term, u->commit);
    n->wake_ms = u->wake_ms;
    carry_hard(n, u);
    carry_log(n, u, in);
    node_members_follow(n, u->truncate_from != 0);
    carry_messages(n, u);
    node_push_run(n, u->push_mask | n->push_wanted);
    bool news = u->commit > n->commit;
    ENSURE(u->commit >= n->commit);
    n->commit = u->commit;
    if (role_changed)
        node_look_serving(n, true);
    if (news)
        dl_store_note(n->store, n->commit, n->applied);
    node_members_tell(n);
    node_apply_run(n);
    node_lag_update(n, event.now_ms);
    node_sample(n, event.now_ms);
}

static void take_queued(struct dl_node *n)
{
    while (n->queue) {
        struct queued *q = n->queue;
        n->queue = q->next;
        if (!n->queue)
            n->queue_end = &n->queue;
        struct incoming in = {q->records, q->offset, q->len};
        step_one(n, &q->event, &in);
        buf_unref(q->records);
        free(q);
    }
}

static void enqueue(struct dl_node *n, const struct dl_event *event, const struct incoming *in)
{
    struct queued *q = mem_new(1, sizeof *q);
    q->event = *event;
    if (event->msg) {
        q->msg = *event->msg;
        q->event.msg = &q->msg;
    }
    if (in && in->buf) {
        q->records = buf_ref(in->buf);
        q->offset = in->offset;
        q->len = in->len;
    }
    *n->queue_end = q;
    n->queue_end = &q->next;
}

void node_step(struct dl_node *n, const struct dl_event *event, const struct incoming *in)
{
    if (n->busy) {
        enqueue(n, event, in);
        return;
    }
    n->busy = true;
    step_one(n, event, in);
    take_queued(n);
    n->busy = false;
    ask_wake(n);
}

/* ---- inputs ---- */

static void step_tick(struct dl_node *n)
{
    struct dl_event event = node_event(n, DL_EV_TICK);
    node_step(n, &event, NULL);
}

void dl_node_tick(struct dl_node *n)
{
    n->asked_ms = UINT64_MAX; /* this was the tick that we asked for */
    if (n->now_ms(n->clock_arg) >= n->idle_due_ms) {
        n->idle_due_ms = UINT64_MAX;
        dl_store_on_idle(n->store);
    }
    step_tick(n);
}

static bool all_may_delay_notice(const struct dl_node *n, const struct gathering *g)
{
    for (uint32_t i = 0; i < g->count; i++)
        if (!n->may_delay_notice || !n->may_delay_notice(g->items[i].kind))
            return false;
    return true;
}

struct dl_batch dl_node_turn_end(struct dl_node *n)
{
    n->apply_entries_left = NODE_APPLY_ENTRIES_MAX;
    n->apply_bytes_left = NODE_APPLY_BYTES_MAX;
    ENSURE(!n->busy);
    n->appended = (struct dl_batch){0};
    if (n->gathering.count == 0)
        return n->appended;
    /* What is proposed by hooks from here on belongs to the next turn. */
    struct gathering taken = n->gathering;
    n->gathering = n->submitting;
    n->submitting = taken;
    n->gathered_bytes = 0;
    n->counters.submits++;
    struct dl_event event = node_event(n, DL_EV_SUBMIT);
    event.count = n->submitting.count;
    event.may_delay_notice = all_may_delay_notice(n, &n->submitting);
    node_step(n, &event, NULL);
    ENSURE(n->submitting.count == 0);
    /* Hooks have proposed entries meanwhile. Nothing else may happen for long, so ask for a turn that takes them. */
    if (n->gathering.count > 0) {
        n->asked_ms = event.now_ms;
        n->wake_at(n->clock_arg, event.now_ms);
    }
    return n->appended;
}

/* Who stands for election says nothing until its new term is on disk, not even to its old leader. If that write hangs
 * on both followers, two tries to hand over leave the leader without a majority. So the hard state is first written as
 * it is, which closes no gate, and the core gets the message when that has worked. A late one does no harm. */
static void try_disk_first(struct dl_node *n, const struct dl_msg *timeout_now)
{
    if (!n->take_over_waits)
        dl_store_save_hard(n->store, n->hard_wanted);
    n->take_over = *timeout_now;
    n->take_over_waits = true;
}

void dl_node_on_message(struct dl_node *n, const struct dl_msg *msg, struct buf *records, uint32_t offset,
                        uint32_t len)
{
    if (n->first_told_commit == 0 && msg->type == DL_MSG_PUSH_REQ)
        n->first_told_commit = msg->push_req.commit;
    if (msg->type == DL_MSG_TIMEOUT_NOW) {
        try_disk_first(n, msg);
        return;
    }
    struct dl_event event = node_event(n, DL_EV_MESSAGE);
    event.msg = msg;
    if (msg->type == DL_MSG_PUSH_REQ)
        node_lag_on_push(n, msg, event.now_ms);
    struct incoming in = {records, offset, len};
    node_step(n, &event, &in);
}

static uint32_t peer_bit(const struct dl_node *n, dl_peer_t peer)
{
    for (uint32_t i = 0; i < n->members.count; i++) {
        if (n->members.id[i] == peer)
            return 1u << i;
    }
    return 0;
}

void dl_node_on_up(struct dl_node *n, dl_peer_t peer)
{
    n->push_wanted |= peer_bit(n, peer);
    struct dl_event event = node_event(n, DL_EV_PEER_UP);
    event.peer = peer;
    node_step(n, &event, NULL);
}

void dl_node_on_down(struct dl_node *n, dl_peer_t peer, bool reset)
{
    struct dl_event event = node_event(n, DL_EV_PUSH_UNSENT);
    event.peer = peer;
    node_step(n, &event, NULL);
    if (!reset)
        return;
    event.type = DL_EV_PEER_RESET;
    node_step(n, &event, NULL);
}

void dl_node_on_persisted(struct dl_node *n, dl_index_t index, dl_term_t term)
{
    struct dl_entry e;
    if (dl_store_entry(n->store, index, &e) == 0) { /* in memory until it is known to be on disk */
        n->persisted_pos = e.pos + e.len;
        buf_unref(e.buf);
    }
    struct dl_event event = node_event(n, DL_EV_LOG_PERSISTED);
    event.index = index;
    event.term = term;
    n->idle_due_ms = event.now_ms + NODE_STORE_IDLE_MS;
    node_step(n, &event, NULL);
}

void dl_node_on_hard(struct dl_node *n, struct dl_hard hard)
{
    struct dl_event event = node_event(n, DL_EV_HARD_PERSISTED);
    event.hard = hard;
    node_step(n, &event, NULL);
    if (!n->take_over_waits)
        return;
    n->take_over_waits = false;
    struct dl_msg msg = n->take_over;
    event = node_event(n, DL_EV_MESSAGE);
    event.msg = &msg;
    node_step(n, &event, NULL);
}

void dl_node_set_disk_full(struct dl_node *n, bool full)
{
    if (full == n->disk_full)
        return;
    n->disk_full = full;
    struct dl_event event = node_event(n, DL_EV_DISK_FULL);
    event.disk_full = full;
    node_step(n, &event, NULL);
}

void dl_node_set_rank(struct dl_node *n, enum dl_rank rank)
{
    struct dl_event event = node_event(n, DL_EV_RANK);
    event.rank = rank;
    node_step(n, &event, NULL);
}

int dl_node_transfer(struct dl_node *n, dl_peer_t peer)
{
    struct dl_core_view view;
    dl_core_view(n->core, &view);
    if (view.role != DL_LEADER)
        return ERR_NOT_LEADER;
    if (peer != DL_NOBODY && (peer == n->self || peer_bit(n, peer) == 0))
        return ERR_INVALID;
    struct dl_event event = node_event(n, DL_EV_TRANSFER);
    event.peer = peer;
    node_step(n, &event, NULL);
    dl_core_view(n->core, &view);
    if (!n->busy && view.role == DL_LEADER && !view.transferring)
        return ERR_AGAIN;
    return 0;
}

int node_decide(struct dl_node *n, const struct dl_event *event, bool *done, struct err *err)
{
    static const struct {
        int rc;
        const char *why;
    } refusals[] = {
        [DL_CHANGE_NOT_LEADER] = {ERR_NOT_LEADER, "this replica does not lead"},
        [DL_CHANGE_NOT_NOW] = {ERR_AGAIN, "the leader waits for a commit, or is handing over"},
        [DL_CHANGE_ANOTHER] = {ERR_BUSY, "another change is under way: wait for it, or give it up by "
                                         "removing its learner or adding again who is leaving"},
        [DL_CHANGE_NO_MAJORITY] = {ERR_BUSY,
                                   "of the replicas that would be left, no majority is up and has the log"},
        [DL_CHANGE_UNKNOWN] = {ERR_INVALID,
                               "the replica to be removed is not in this group, or is the one to be added"},
        [DL_CHANGE_ADDRESS_USED] = {ERR_INVALID, "another replica of the group has this address"},
        [DL_CHANGE_FULL] = {ERR_INVALID, "the group has as many replicas as it can have"},
        [DL_CHANGE_OTHER_KIND] =
            {ERR_INVALID,
             "the replica is a member already, and only switchSite turns a standby into a voter or back"},
        [DL_CHANGE_BAD_SITE] = {ERR_INVALID, "the site has a replica that is not in this group, or none"},
        [DL_CHANGE_HAS_LEADER] = {ERR_BUSY, "this replica still hears a leader"},
        [DL_CHANGE_UNFIT] = {ERR_INVALID, "this replica is still being filled, or was superseded"},
    };
    enum dl_verdict verdict = DL_CHANGE_NOT_NOW;
    if (!n->busy) { /* from inside a hook the event would be queued, and its verdict come too late */
        node_step(n, event, NULL);
        verdict = n->verdict;
    }
    *done = verdict == DL_CHANGE_DONE;
    if (verdict == DL_CHANGE_ID_USED)
        return err_set(err, ERR_INVALID,
                       "a new replica needs a number above all that the group has ever had: n%u is the next",
                       members_highest(&n->members));
    return refusals[verdict].rc == 0 ? 0 : err_set(err, refusals[verdict].rc, "%s", refusals[verdict].why);
}

int dl_node_change_members(struct dl_node *n, const struct dl_change *change, bool *done, struct err *err)
{
    struct dl_event event = node_event(n, DL_EV_CHANGE);
    event.change = change;
    return node_decide(n, &event, done, err);
}

void dl_node_trim(struct dl_node *n, dl_index_t index)
{
    ENSURE(index <= n->applied + 1);
    dl_store_trim(n->store, index);
    struct dl_store_view view;
    dl_store_view(n->store, &view);
    if (view.begin > 1)
        dl_core_trim(n->core, view.begin - 1);
}

/* ---- life ---- */

/* The commit index at the start. The store has no list of members from before its saved one, which is committed, and
 * a snapshot needs the list that holds for its state. So an older state must reach that list without a majority:
 * the replica that would complete the majority may be waiting for the snapshot. */
static dl_index_t first_commit(const struct dl_node_opts *opts)
{
    return MAX(opts->applied, dl_store_members_committed(opts->store)->index);
}

int dl_node_new(const struct dl_node_opts *opts, struct dl_node **out, struct err *err)
{
    struct dl_core_start start;
    dl_store_start(opts->store, &start);
    if (opts->applied > start.end_index || opts->applied + 1 < start.begin_index)
        return err_set(err, ERR_INVALID,
                       "state is applied up to entry %" PRIu64 ", but the log holds %" PRIu64 "..%" PRIu64,
                       opts->applied, start.begin_index, start.end_index);
    struct dl_node *n = mem_new(1, sizeof *n);
    n->now_ms = opts->now_ms;
    n->clock_arg = opts->clock_arg;
    start.trust_empty = opts->trust_empty;
    start.superseded_by = opts->superseded_by;
    start.commit = first_commit(opts);
    start.now_ms = n->now_ms(n->clock_arg);
    int rc = dl_core_new(&opts->core, &start, &n->core);
    if (rc) {
        free(n);
        return err_set(err, rc, "options of the replica contradict each other or its log");
    }
    n->group = mem_copy(opts->group, strlen(opts->group));
    n->store = opts->store;
    n->transport = opts->transport;
    n->hooks = opts->hooks;
    n->self = opts->core.self;
    n->trust_empty = opts->trust_empty;
    n->began_empty = start.end_index == 0;
    n->members = start.members ? *start.members : opts->core.members;
    n->may_delay_notice = opts->may_delay_notice;
    n->wake_at = opts->wake_at;
    n->waiting_max_bytes = opts->waiting_max_bytes;
    n->catch_up_bytes_per_s = opts->catch_up_bytes_per_s;
    n->resume = step_tick;
    n->queue_end = &n->queue;
    n->hard_wanted = n->hard_durable = start.hard;
    n->applied = n->commit = opts->applied;
    n->persisted_pos = log_end(n);
    n->apply_entries_left = NODE_APPLY_ENTRIES_MAX;
    n->apply_bytes_left = NODE_APPLY_BYTES_MAX;
    n->waiters_end = &n->waiters;
    for (uint32_t i = 0; i < n->members.count; i++)
        n->peers[i].id = n->members.id[i];
    if (!start.hard.joined && !start.hard.fenced && !opts->trust_empty && n->members.count > 1)
        LOG_INFO("store is new: counts in majorities once the group is known to be new, or it has caught up",
                 "self=n%u", n->self - 1);
    if (start.hard.doubt.term != 0 && n->members.count > 1)
        LOG_WARN("the last write was torn or is damaged: no vote for a log that may lack it",
                 "self=n%u last=%" PRIu64, n->self - 1, start.end_index);
    if (opts->trust_empty && n->members.count > 1)
        LOG_WARN("an empty store is trusted: take trustEmptyStore away once the group serves",
                 "self=n%u already_joined=%d", n->self - 1, start.hard.joined);
    dl_store_note(n->store, n->commit, n->applied);
    n->idle_due_ms = UINT64_MAX;
    n->asked_ms = start.now_ms;
    n->wake_at(n->clock_arg, start.now_ms); /* the first tick gives the core's own wish */
    *out = n;
    return 0;
}

void dl_node_free(struct dl_node *n)
{
    if (!n)
        return;
    ENSURE(!n->busy);
    n->serving = false;
    node_propose_release(n);
    node_push_release(n);
    node_apply_release(n);
    dl_core_free(n->core);
    free(n->group);
    free(n);
}
