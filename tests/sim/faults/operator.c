/* operator.c - see operator.h. */
#include "tests/sim/faults/operator.h"

#include "tests/lib/chance.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/checks/roster.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/replica/replica.h"

#define MEMBERS_MAX 5u
#define AT_ELECTION 0.3 /* chances that he asks a new leader at once, ... */
#define TWICE       0.3 /* ... asks for something else right after a change was begun, ... */
#define SWITCH_OFF  0.5 /* ... and, each time he comes by, switches a removed machine off */

/* The newest machine, if this list has never heard of it; or a new one, while there are any. */
static dl_peer_t machine_to_add(struct world *w, const struct dl_members *list)
{
    if (w->replicas > list->highest && w->replicas > list->id[list->count - 1])
        return w->replicas;
    if (w->replicas == SIM_REPLICAS_MAX)
        return DL_NOBODY;
    replica_start(replica_add(w));
    return w->replicas;
}

/* He knows whose disk is lost or rotten, which a leader may not have heard yet. */
static dl_peer_t member_to_remove(struct world *w, const struct dl_members *list)
{
    dl_peer_t id = list->id[rng_below(&w->rng, list->count)];
    set_t unwell = (checks_who_is_blank(w->checks) | rot_who(w->rot)) & roster_committed(w->roster).voters;
    return unwell == 0 || roster_can_spare(w->roster, unwell, set_of(id)) ? id : DL_NOBODY;
}

static struct dl_change draw_change(struct world *w, const struct dl_members *list)
{
    struct dl_change change = {0};
    bool replaces = rng_chance(&w->rng, 0.4), adds = rng_chance(&w->rng, list->count < 3 ? 0.8 : 0.4);
    if (list->leaving != DL_NOBODY && rng_chance(&w->rng, 0.1))
        change.add = list->leaving; /* he has changed his mind */
    else if ((replaces || adds) && list->count < MEMBERS_MAX + replaces)
        change.add = machine_to_add(w, list);
    if (replaces || !adds)
        change.remove = member_to_remove(w, list);
    change.address = replica_address(change.add);
    return change;
}

static void ask(void *arg, uint64_t id, uint64_t unused)
{
    struct world *w = arg;
    struct replica *r = w->replica[id - 1];
    struct err err;
    bool done;
    (void)unused;
    if (w->healing || !replica_leads(r) || replica_paused_us(r) > 0)
        return;
    struct dl_change change = draw_change(w, dl_node_members(replica_node(r)));
    faults_on_change(w, r);
    replica_turn_begin(r);
    int rc = dl_node_change_members(replica_node(r), &change, &done, &err);
    world_note(w, "n%u is asked to add n%d and remove n%d: %s", replica_id(r) - 1, (int)change.add - 1,
               (int)change.remove - 1, rc == 0 ? "begun" : err.text);
    w->count.changes_refused += rc != 0;
    replica_turn_end(r);
    if (rc == 0 && rng_chance(&w->rng, TWICE))
        world_after(w, rng_below(&w->rng, w->tune.disk_max_us), ask, w, id, 0);
}

static void on_time(void *arg, uint64_t ever_members, uint64_t unused)
{
    struct world *w = arg;
    set_t members = roster_committed(w->roster).members;
    (void)unused;
    for (dl_peer_t id = 1; id <= w->replicas && !w->healing; id++) {
        ask(w, id, 0);
        if ((ever_members & ~members & set_of(id)) && rng_chance(&w->rng, SWITCH_OFF))
            replica_switch_off(w->replica[id - 1]);
    }
    world_after(w, rng_below(&w->rng, 2 * w->tune.change_us), on_time, w, ever_members | members, 0);
}

void operator_start(struct world *w)
{
    if (w->tune.change_us > 0)
        world_after(w, 0, on_time, w, 0, 0);
}

void operator_on_elected(struct world *w, struct replica *r)
{
    if (w->tune.change_us > 0 && rng_chance(&w->rng, AT_ELECTION))
        world_after(w, 0, ask, w, replica_id(r), 0);
}
