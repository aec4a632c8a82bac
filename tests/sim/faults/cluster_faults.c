/* cluster_faults.c - draws the faults between groups; see cluster_faults.h. */
#include "tests/sim/faults/cluster_faults.h"

#include "tests/lib/chance.h"
#include "tests/sim/faults/faults.h"
#include "tests/sim/faults/operator.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/dialing.h"

#define PAUSE_MIN_US (1 * SECOND) /* A seed draws the mean pause between these two. */
#define PAUSE_MAX_US (4 * SECOND)
#define DOWN_MAX_US  (10 * SECOND)

static void cut(struct world *w, uint32_t place)
{
    w->cluster->is_cut[w->group][place] = w->cluster->is_cut[place][w->group] = true;
}

static uint32_t another_group(struct world *w)
{
    return (w->group + (uint32_t)rng_between(&w->rng, 1, w->cluster->count - 1)) % w->cluster->count;
}

static void isolate(struct world *w)
{
    world_note(w, "is cut off from the other groups");
    w->count.group_partitions++;
    for (uint32_t other = 0; other < w->cluster->count; other++)
        if (other != w->group)
            cut(w, other);
}

/* A third group still reaches both. */
static void cut_one_way(struct world *w)
{
    uint32_t other = another_group(w);
    world_note(w, "does not reach %s", w->cluster->groups[other].broker);
    w->count.group_partitions++;
    w->cluster->is_cut[w->group][other] = true;
}

static void cut_from_nameserver(struct world *w)
{
    world_note(w, "is cut off from the nameserver");
    w->count.nameserver_partitions++;
    cut(w, NAMESERVER_PLACE);
}

static void heal_links(struct world *w)
{
    world_note(w, "all partitions between groups end");
    memset(w->cluster->is_cut, 0, sizeof w->cluster->is_cut);
}

static void stop_group(struct world *w)
{
    uint64_t down_us = rng_below(&w->rng, DOWN_MAX_US);
    w->count.groups_down++;
    for (uint32_t i = 0; i < w->replicas; i++)
        replica_crash(w->replica[i], 1.0, down_us);
}

static void on_fault(void *arg, uint64_t pause_us, uint64_t unused)
{
    static void (*const faults[])(struct world *w) = {isolate,    cut_one_way, cut_from_nameserver,
                                                      stop_group, heal_links,  dialing_reset,
                                                      heal_links, heal_links,  heal_links};
    struct sim_cluster *c = arg;
    struct rng *rng = &c->groups->rng;
    struct world *victim = &c->groups[rng_below(rng, c->count)];
    (void)unused;
    if (!victim->healing)
        faults[rng_below(rng, sizeof faults / sizeof faults[0])](victim);
    world_after(c->groups, rng_below(rng, 2 * pause_us), on_fault, c, pause_us, 0);
}

void cluster_faults_start(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->count; i++) {
        operator_start(&c->groups[i]);
        faults_start(&c->groups[i]);
    }
    world_after(c->groups, 0, on_fault, c, rng_between(&c->groups->rng, PAUSE_MIN_US, PAUSE_MAX_US), 0);
}

void cluster_faults_heal(struct sim_cluster *c)
{
    heal_links(c->groups);
    for (uint32_t i = 0; i < c->count; i++)
        faults_heal(&c->groups[i]);
}

void cluster_faults_resume(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->count; i++)
        c->groups[i].healing = false;
}
