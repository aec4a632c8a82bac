/* forgetting.c - see forgetting.h. */
#include "tests/sim/checks/forgetting.h"

#include <sys/param.h>

#include "broker/state/archive/archive.h"
#include "broker/state/tables/halves.h"
#include "broker/storage/retention/forget.h"
#include "broker/storage/retention/laggards.h"
#include "common/base/mem.h"
#include "common/protocol/codes.h"
#include "proto/command.pb-c.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/checks/expiry.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/ring.h"
#include "tests/sim/world/stand_in.h"

#define STALLED_US          (30 * SECOND - MS)
#define NEARLY_FULL_PERCENT 83u
#define CARRYING_SEGMENTS   2u /* Sends are refused when only the room for carrying is left. */

/* From this entry on the log is kept from `begin` on. */
struct step {
    dl_index_t index;
    dl_pos_t begin;
};

struct forgetting {
    struct world *w;
    /* A leader that need not wait for this replica has proposed so much. */
    dl_pos_t excused[SIM_REPLICAS_MAX];
    /* What a leader has last heard of a follower's log, by their ids less 1. */
    struct report {
        dl_index_t match;
        uint64_t changed_us;
    } reports[SIM_REPLICAS_MAX][SIM_REPLICAS_MAX];
    set_t unheard_snapshots[SIM_REPLICAS_MAX]; /* by a leader's id less 1: who has installed one */
    struct ring steps;                         /* struct step, as first applied by anyone */
    dl_index_t applied;                        /* the newest entry of retention that anyone has applied */
    /* The furthest deletion that any leader has decided on: by now, and by the newest CMD_TOPICS_TRIM. */
    dl_pos_t decided_before, trimmed_before;
};

/* ---- watching the product ---- */

void forgetting_on_message(struct forgetting *f, struct replica *r, const struct dl_msg *msg)
{
    if (msg->type != DL_MSG_PUSH_RSP || !msg->push_rsp.success)
        return;
    struct report *report = &f->reports[r->id - 1][msg->from - 1];
    if (report->match != msg->push_rsp.match)
        *report = (struct report){msg->push_rsp.match, f->w->now_us};
    if (!(f->unheard_snapshots[r->id - 1] & set_of(msg->from)) || !r->alive)
        return;
    struct dl_store_view log;
    dl_store_view(r->store, &log);
    if (report->match + 1 >= log.begin)
        f->unheard_snapshots[r->id - 1] &= ~set_of(msg->from);
}

void forgetting_on_elected(struct forgetting *f, const struct replica *r)
{
    for (uint32_t i = 0; i < SIM_REPLICAS_MAX; i++)
        f->reports[r->id - 1][i] = (struct report){0, f->w->now_us};
    f->unheard_snapshots[r->id - 1] = 0;
}

void forgetting_on_installed(struct forgetting *f, const struct replica *r)
{
    for (uint32_t i = 0; i < SIM_REPLICAS_MAX; i++)
        f->unheard_snapshots[i] |= set_of(r->id);
}

static bool is_nearly_full(struct replica *r)
{
    struct dl_space space;
    dl_store_space(r->store, &space);
    uint64_t needed = space.needed;
    if (state_level(replica_state(r)) >= LEVEL_OWED) {
        needed += r->w->tune.archives ? 0 : CARRYING_SEGMENTS * (uint64_t)r->settings.segment_bytes;
        needed += 2 * state_half_bytes(replica_state(r)); /* for the commits and moves of transactions */
    }
    return space.used * 100 >= (space.used + space.available) * NEARLY_FULL_PERCENT ||
           space.available < needed || !space.room;
}

static bool may_be_given_up(struct forgetting *f, struct replica *leader, dl_peer_t id)
{
    struct dl_store_view log;
    dl_store_view(leader->store, &log);
    bool needs_snapshot =
        log.begin > 1 && (!checks_has_committed(f->w->checks, f->w->replica[id - 1], log.begin - 1) ||
                          f->unheard_snapshots[leader->id - 1] & set_of(id));
    bool has_stalled = f->w->now_us >= f->reports[leader->id - 1][id - 1].changed_us + STALLED_US;
    return needs_snapshot || has_stalled || is_nearly_full(leader);
}

static void excuse(struct replica *leader, dl_pos_t before)
{
    struct world *w = leader->w;
    struct forgetting *f = w->forgetting;
    set_t members = checks_list_of(w->checks, leader).members, blank = checks_who_is_blank(w->checks);
    for (dl_peer_t id = 1; id <= SIM_REPLICAS_MAX; id++) {
        bool member = members & set_of(id), follows = member && id != leader->id;
        bool away = follows && !network_is_up(w->network, leader->id, id), is_blank = blank & set_of(id);
        bool given_up = follows && may_be_given_up(f, leader, id);
        if (f->excused[id - 1] >= before || (member && !away && !is_blank && !given_up))
            continue;
        f->excused[id - 1] = before;
        w->count.forgotten_past_absent += away;
        w->count.forgotten_past_blank += member && !away && is_blank;
    }
}

/* The replica whose process is to last for a whole long run must never need a snapshot. */
STAND_IN(laggards_limit);
dl_pos_t __wrap_laggards_limit(const struct laggards *l, const struct front *f, dl_pos_t wanted,
                               bool disk_is_tight, uint64_t now_ms, dl_peer_t *who)
{
    struct replica *leader = process_owner(f->loop);
    const struct dl_members spared = {.count = 1, .id = {leader->w->tune.spared}};
    expiry_on_decided(leader->w->expiry);
    dl_pos_t limit = __real_laggards_limit(l, f, wanted, disk_is_tight, now_ms, who);
    dl_pos_t needed = spared.id[0] ? forget_limit(f->node, f->store, &spared, f->self, who) : limit;
    limit = needed < limit ? needed : limit;
    if (limit > state_log_begin(f->state))
        excuse(leader, limit);
    leader->w->forgetting->decided_before = MAX(leader->w->forgetting->decided_before, limit);
    return limit;
}

/* Often CMD_LOG_FORGET is in no checkpoint yet when the files go. A start then finds a state that does not know of
 * it. */
STAND_IN(forget_segments);
void __wrap_forget_segments(struct dl_node *n, struct dl_store *log, struct state *s, bool needs_room)
{
    struct replica *r = process_owner(process_running());
    struct dl_store_view before, after;
    struct dl_place place;
    dl_store_view(log, &before);
    __real_forget_segments(n, log, s, needs_room);
    dl_store_view(log, &after);
    r->w->count.trimmed += after.begin > before.begin;
    if (after.begin > before.begin && after.begin_pos > state_log_begin(s)) {
        r->w->count.trimmed_ahead++;
        note_forgotten(r, after.begin_pos);
        if (after.begin_pos > forgetting_begin(r->w->forgetting))
            world_fail(r->w, "B48: n%u has freed its log up to position %llu, which no entry has deleted",
                       r->id - 1, (unsigned long long)after.begin_pos);
    }
    int rc = r->checkpoint.place(r->checkpoint.impl, &place);
    ENSURE(rc == 0);
    if (place.index + 1 < after.begin)
        world_fail(r->w, "R11: n%u's log begins at %llu now, and its checkpoint goes up to %llu only",
                   r->id - 1, (unsigned long long)after.begin, (unsigned long long)place.index);
    if (replica_serves(r))
        later_check_waiting(r->w->later, r);
}

/* ---- the rules ---- */

/* The newest that is not behind this entry. */
static struct step step_at(const struct forgetting *f, dl_index_t index)
{
    for (uint64_t i = index > 0 ? f->steps.count : 0; i-- > 0;) {
        const struct step *step = ring_at(&f->steps, i);
        if (step->index <= index)
            return *step;
    }
    return (struct step){0};
}

dl_pos_t forgetting_begin(const struct forgetting *f)
{
    return step_at(f, UINT64_MAX).begin;
}

dl_pos_t forgetting_trimmed_before(const struct forgetting *f)
{
    return f->trimmed_before;
}

dl_pos_t forgetting_deleted_before(const struct forgetting *f, bool is_lite)
{
    if (f->w->tune.archives && !is_lite)
        return expiry_deleted_before(f->w->expiry);
    return MAX(forgetting_begin(f), f->trimmed_before);
}

void forgetting_look(struct forgetting *f, struct replica *r)
{
    const struct state *s = replica_state(r);
    dl_pos_t expected = step_at(f, state_applied(s)).begin;
    if (state_log_begin(s) != expected)
        world_fail(f->w, "R11: n%u has applied %llu and keeps the log from %llu on; it is to be %llu",
                   replica_id(r) - 1, (unsigned long long)state_applied(s),
                   (unsigned long long)state_log_begin(s), (unsigned long long)expected);
}

static void add_step(struct forgetting *f, dl_index_t index, dl_pos_t before)
{
    if (before <= step_at(f, index).begin)
        return;
    ring_add(&f->steps, &(struct step){index, before}, sizeof(struct step));
    f->w->count.forgotten++;
    if (!f->w->tune.archives)
        expiry_on_deleted(f->w->expiry, before);
    for (uint32_t i = 0; i < f->w->replicas; i++)
        if (before > f->excused[i])
            checks_on_forgotten(f->w->checks, f->w->replica[i], before);
}

static void on_first_apply(struct forgetting *f, const struct dl_entry *e)
{
    f->applied = e->index;
    if (e->kind == CMD_TOPICS_TRIM) {
        f->trimmed_before = f->decided_before;
    } else if (e->kind == CMD_LOG_FORGET) {
        Ledgermq__Command__LogForget *forget =
            ledgermq__command__log_forget__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
        ENSURE(forget);
        add_step(f, e->index, forget->before);
        ledgermq__command__log_forget__free_unpacked(forget, NULL);
    } else {
        Ledgermq__Command__LogCarry *carry =
            ledgermq__command__log_carry__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
        ENSURE(carry);
        if (!carry->replaces)
            add_step(f, e->index, carry->to);
        f->w->count.carried += !carry->replaces && carry->object.len > 0;
        f->w->count.carried_again += carry->replaces && carry->object.len > 0;
        ledgermq__command__log_carry__free_unpacked(carry, NULL);
    }
}

dl_pos_t forgetting_on_apply(struct forgetting *f, struct replica *r, const struct dl_entry *e,
                             const struct state_result *result)
{
    /* A new origin of the archive can begin between the proposal and its apply. */
    bool waits_for_archive =
        result->code == RC_ILLEGAL_OPERATION && state_archive(replica_state(r))->head.origin != 0;
    if (result->code != 0 && !waits_for_archive)
        world_fail(f->w, "apply refuses to forget what nobody needs: code %d %s", result->code,
                   result->remark);
    else if (result->code == 0 && f->applied < e->index)
        on_first_apply(f, e);
    forgetting_look(f, r);
    return step_at(f, e->index).begin;
}

/* ---- life ---- */

struct forgetting *forgetting_new(struct world *w)
{
    struct forgetting *f = mem_new(1, sizeof *f);
    f->w = w;
    return f;
}

void forgetting_free(struct forgetting *f)
{
    ring_release(&f->steps);
    free(f);
}
