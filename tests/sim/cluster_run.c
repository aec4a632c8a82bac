/* cluster_run.c - builds the groups of a cluster, runs them and takes them down; see cluster_run.h. */
#include "tests/sim/cluster_run.h"

#include <stdio.h>
#include <stdlib.h>

#include "broker/state/tables/accounts.h"
#include "tests/lib/chance.h"
#include "tests/sim/checks/checks.h"
#include "tests/sim/checks/forgetting.h"
#include "tests/sim/checks/later_history.h"
#include "tests/sim/clients/accounts.h"
#include "tests/sim/clients/catalogue_admin.h"
#include "tests/sim/clients/channel.h"
#include "tests/sim/clients/static_clients.h"
#include "tests/sim/faults/cluster_faults.h"
#include "tests/sim/faults/rot.h"
#include "tests/sim/replica/replica.h"
#include "tests/sim/world/dialing.h"
#include "tests/sim/world/forwarding.h"
#include "tests/sim/world/nameserver.h"
#include "tests/sim/world/network.h"
#include "tests/sim/world/sockets.h"

#define FIRST_FAULTS_MAX_US (5 * SECOND)
#define SETTLE_US           (300 * SECOND)
#define LOOK_US             (200 * MS)

struct run {
    struct sim_cluster *cluster;
    struct catalogue_history *catalogue;
    struct static_clients *clients; /* NULL until the cluster has formed */
};

static void open_group(struct world *w)
{
    w->network = network_new(w);
    w->forwarding = forwarding_new(w);
    w->sockets = sockets_new(w);
    w->checks = checks_new(w);
    w->roster = roster_new(w);
    w->rot = rot_new(w);
    w->later = later_history_new(w);
    w->forgetting = forgetting_new(w);
    for (uint32_t i = 0; i < w->tune.replicas; i++)
        (void)replica_add(w);
    for (uint32_t i = 0; i < w->replicas; i++)
        replica_start(w->replica[i]);
    if (w->tune.has_access_control)
        accounts_create_admin(w);
}

static void close_group(struct world *w)
{
    network_free(w->network);
    forwarding_free(w->forwarding);
    monitors_release(w);
    forgetting_free(w->forgetting);
    channels_free(w);
    sockets_free(w->sockets);
    later_history_free(w->later);
    free(w->rot);
    roster_free(w->roster);
    checks_free(w->checks);
}

static bool is_group_waiting(struct world *w, char why[MONITOR_TEXT_MAX])
{
    if (rot_who(w->rot) & roster_committed(w->roster).members)
        snprintf(why, MONITOR_TEXT_MAX, "D1: a replica of group %s is still damaged", w->broker);
    else if (!checks_converged(w->checks))
        snprintf(why, MONITOR_TEXT_MAX, "L1: the replicas of group %s are not level", w->broker);
    else if (w->tune.has_access_control && state_supers(replica_state(roster_first(w->roster))) == 0)
        snprintf(why, MONITOR_TEXT_MAX, "L1: group %s has no admin", w->broker);
    else
        return false;
    return true;
}

static bool is_waiting(const struct run *run, char why[MONITOR_TEXT_MAX])
{
    if (catalogue_history_is_waiting(run->catalogue, why) ||
        (run->clients && (move_history_is_waiting(run->cluster->moves, why) ||
                          static_clients_are_waiting(run->clients, why))))
        return true;
    for (uint32_t i = 0; i < run->cluster->count; i++)
        if (is_group_waiting(&run->cluster->groups[i], why))
            return true;
    return false;
}

/* Returns false if a rule was broken, before or meanwhile. */
static bool heal_and_converge(const struct run *run)
{
    struct sim_cluster *c = run->cluster;
    char why[MONITOR_TEXT_MAX];
    if (!cluster_failed(c))
        cluster_faults_heal(c);
    while (!cluster_failed(c) && is_waiting(run, why)) {
        if (c->groups->now_us > c->groups->healed_us + SETTLE_US)
            world_fail(c->groups, "%s long after everything was healed", why);
        cluster_advance(c, LOOK_US);
    }
    for (uint32_t i = 0; i < c->count && !cluster_failed(c); i++)
        checks_at_end(c->groups[i].checks);
    return !cluster_failed(c);
}

void cluster_run(struct sim_cluster *c, uint64_t faults_us)
{
    struct run run = {.cluster = c, .catalogue = catalogue_history_new(c)};
    move_history_start(c);
    nameserver_start(c);
    for (uint32_t i = 0; i < c->count; i++)
        open_group(&c->groups[i]);
    cluster_faults_start(c);
    cluster_advance(c, rng_below(&c->groups->rng, FIRST_FAULTS_MAX_US));
    if (heal_and_converge(&run)) {
        world_note(c->groups, "the cluster has formed");
        cluster_faults_resume(c);
        catalogue_admins_start(c, run.catalogue);
        run.clients = static_clients_start(c);
        cluster_advance(c, faults_us);
        (void)heal_and_converge(&run);
    }
    for (struct world *w = c->groups; w < c->groups + c->count; w++)
        for (uint32_t i = 0; i < w->replicas; i++)
            replica_free(w->replica[i]);
    dialing_release(c);
    for (uint32_t i = 0; i < c->count; i++)
        close_group(&c->groups[i]);
}
