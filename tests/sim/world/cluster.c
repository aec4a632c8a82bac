/* cluster.c - keeps the worlds of several groups at the same time; see cluster.h. */
#include "tests/sim/world/cluster.h"

#include <string.h>

#include "common/base/ensure.h"
#include "tests/lib/chance.h"

#define THREE_GROUPS   0.6
#define ACCESS_CONTROL 0.75

void cluster_init(struct sim_cluster *c, uint64_t seed, bool verbose)
{
    struct rng rng;
    rng_seed(&rng, seed);
    *c = (struct sim_cluster){.count = rng_chance(&rng, THREE_GROUPS) ? 3 : 2};
    bool has_access_control = rng_chance(&rng, ACCESS_CONTROL);
    for (uint32_t i = 0; i < c->count; i++) {
        world_init_group(&c->groups[i], seed, c, i);
        c->groups[i].verbose = verbose;
        c->has_rot |= c->groups[i].tune.rot;
        c->groups[i].tune.has_access_control = has_access_control;
    }
    world_supply_entropy(c->groups);
}

void cluster_release(struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->count; i++)
        world_release(&c->groups[i]);
}

struct world *cluster_group(struct sim_cluster *c, const char *broker)
{
    struct world *w = c->groups;
    for (; strcmp(w->broker, broker) != 0; w++)
        ENSURE(w + 1 < c->groups + c->count);
    return w;
}

void cluster_advance(struct sim_cluster *c, uint64_t us)
{
    struct world *end = c->groups + c->count;
    uint64_t end_us = c->groups->now_us + us;
    while (!cluster_failed(c)) {
        struct world *next = c->groups;
        for (struct world *w = c->groups; w < end; w++)
            next = world_next_us(w) < world_next_us(next) ? w : next;
        uint64_t at_us = world_next_us(next);
        bool is_over = at_us > end_us;
        for (struct world *w = c->groups; w < end; w++)
            if (w != next || is_over)
                w->now_us = is_over ? end_us : at_us;
        if (is_over)
            return;
        next->end_us = end_us;
        (void)world_step(next);
    }
}

const struct world *cluster_failed(const struct sim_cluster *c)
{
    for (uint32_t i = 0; i < c->count; i++)
        if (world_failed(&c->groups[i]))
            return &c->groups[i];
    return NULL;
}
