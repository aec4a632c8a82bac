/* forgetting.c - see forgetting.h. */
#include "tests/sim/forgetting.h"

#include "broker/retention/forget.h"
#include "common/base/mem.h"
#include "proto/command.pb-c.h"
#include "tests/sim/checks.h"
#include "tests/sim/network.h"
#include "tests/sim/replica.h"
#include "tests/sim/ring.h"

struct proposer {
    struct dl_waiter waiter; /* first */
    struct world *w;
    bool under_way;
};

/* From this entry on the log is kept from `begin` on. */
struct step {
    dl_index_t index;
    dl_pos_t begin;
};

struct forgetting {
    struct world *w;
    struct proposer proposers[SIM_REPLICAS_MAX];
    /* A leader that need not wait for this replica has proposed so much. */
    dl_pos_t excused[SIM_REPLICAS_MAX];
    struct ring steps; /* struct step, as first applied by anyone */
};

/* ---- the leader ---- */

static void on_done(struct dl_waiter *waiter, int err, const struct dl_entry *e, const void *result)
{
    struct proposer *p = (struct proposer *)waiter;
    const struct state_result *r = result;
    (void)e;
    p->under_way = false;
    if (err == 0 && r->code != 0)
        world_fail(p->w, "apply refuses to forget what nobody needs: code %d %s", r->code, r->remark);
}

static bool is_here(const struct world *w, struct replica *leader, dl_peer_t id)
{
    return id == replica_id(leader) || id == w->tune.spared ||
           network_is_up(w->network, replica_id(leader), id);
}

static struct dl_members members_here(const struct world *w, struct replica *leader)
{
    struct dl_members all = *dl_node_members(replica_node(leader)), here = {0};
    for (uint32_t i = 0; i < all.count; i++)
        if (is_here(w, leader, all.id[i]))
            here.id[here.count++] = all.id[i];
    return here;
}

static void excuse(struct forgetting *f, struct replica *leader, dl_pos_t before)
{
    struct world *w = f->w;
    set_t members = checks_list_of(w->checks, leader).members, blank = checks_who_is_blank(w->checks);
    for (dl_peer_t id = 1; id <= SIM_REPLICAS_MAX; id++) {
        bool member = members & set_of(id), away = !is_here(w, leader, id);
        if (f->excused[id - 1] >= before || (member && !away && !(blank & set_of(id))))
            continue;
        f->excused[id - 1] = before;
        w->count.forgotten_past_absent += member && away;
        w->count.forgotten_past_blank += member && !away;
    }
}

static void propose(struct forgetting *f, struct replica *r)
{
    struct world *w = f->w;
    struct proposer *p = &f->proposers[replica_id(r) - 1];
    struct dl_members members = members_here(w, r);
    dl_peer_t who;
    dl_pos_t begin = state_log_begin(replica_state(r)), waits = state_needed_from(replica_state(r));
    dl_pos_t limit = forget_limit(replica_node(r), replica_store(r), &members, replica_id(r), &who);
    if (limit > waits)
        limit = waits;
    if (p->under_way || limit <= begin)
        return;
    Ledgermq__Command__LogForget forget = LEDGERMQ__COMMAND__LOG_FORGET__INIT;
    forget.before = rng_chance(&w->rng, w->tune.forget_all) ? limit : rng_between(&w->rng, begin + 1, limit);
    forget.now_ms = replica_wall_ms(r);
    excuse(f, r, forget.before);
    p->waiter.done = on_done;
    p->under_way = dl_node_propose(replica_node(r), CMD_LOG_FORGET,
                                   command_pack(&forget.base, DL_RECORD_HEAD), &p->waiter) == 0;
    replica_turn_end(r);
}

static void on_time(void *arg, uint64_t unused, uint64_t unused_too)
{
    struct forgetting *f = arg;
    struct world *w = f->w;
    (void)unused;
    (void)unused_too;
    for (uint32_t i = 0; i < w->replicas; i++) {
        struct replica *r = w->replica[i];
        struct dl_node_status s;
        if (!replica_alive(r) || replica_paused_us(r) > 0)
            continue;
        dl_node_status(replica_node(r), &s);
        if (s.serving)
            propose(f, r);
    }
    world_after(w, rng_below(&w->rng, 2 * w->tune.forget_us + 1), on_time, f, 0, 0);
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

void forgetting_look(struct forgetting *f, struct replica *r)
{
    const struct state *s = replica_state(r);
    dl_pos_t expected = step_at(f, state_applied(s)).begin;
    if (state_log_begin(s) != expected)
        world_fail(f->w, "R11: n%u has applied %llu and keeps the log from %llu on; it is to be %llu",
                   replica_id(r) - 1, (unsigned long long)state_applied(s),
                   (unsigned long long)state_log_begin(s), (unsigned long long)expected);
}

static void add_step(struct forgetting *f, const struct dl_entry *e)
{
    Ledgermq__Command__LogForget *forget =
        ledgermq__command__log_forget__unpack(NULL, dl_entry_body_len(e), dl_entry_body(e));
    ENSURE(forget);
    if (forget->before > step_at(f, e->index).begin) {
        ring_add(&f->steps, &(struct step){e->index, forget->before}, sizeof(struct step));
        f->w->count.forgotten++;
        for (uint32_t i = 0; i < f->w->replicas; i++)
            if (forget->before > f->excused[i])
                checks_on_forgotten(f->w->checks, f->w->replica[i], forget->before);
    }
    ledgermq__command__log_forget__free_unpacked(forget, NULL);
}

dl_pos_t forgetting_on_apply(struct forgetting *f, struct replica *r, const struct dl_entry *e,
                             const struct state_result *result)
{
    if (result->code == 0 && step_at(f, UINT64_MAX).index < e->index)
        add_step(f, e);
    forgetting_look(f, r);
    return step_at(f, e->index).begin;
}

/* ---- life ---- */

void forgetting_start(struct forgetting *f)
{
    if (f->w->tune.trim)
        world_after(f->w, f->w->tune.forget_us, on_time, f, 0, 0);
}

struct forgetting *forgetting_new(struct world *w)
{
    struct forgetting *f = mem_new(1, sizeof *f);
    f->w = w;
    for (uint32_t i = 0; i < SIM_REPLICAS_MAX; i++)
        f->proposers[i].w = w;
    return f;
}

void forgetting_free(struct forgetting *f)
{
    ring_release(&f->steps);
    free(f);
}
