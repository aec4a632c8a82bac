/*
 * cluster.h - several broker groups in one run. Each is a world with its own settings, faults and checkers, and all
 * keep the same time. What belongs to no group, such as a client, takes its events and its chances from the first.
 */
#ifndef TESTS_SIM_CLUSTER_H
#define TESTS_SIM_CLUSTER_H

#include "tests/sim/world/world.h"

/* The places between which the network can be cut are the groups, by their numbers, and the nameserver. */
#define NAMESERVER_PLACE SIM_GROUPS_MAX
#define PLACES           (SIM_GROUPS_MAX + 1)

struct sim_cluster {
    struct world groups[SIM_GROUPS_MAX];
    uint32_t count;
    bool has_rot;                /* in any group */
    bool is_cut[PLACES][PLACES]; /* Nothing gets from the first place to the second. */
    struct dialed *dialed;       /* the newest connection that a broker has opened (dialing.h) */
    struct nameserver *nameserver;
    struct move_history *moves;
};

/* Draws two or three groups, which have no replicas yet. */
void cluster_init(struct sim_cluster *c, uint64_t seed, bool verbose);
void cluster_release(struct sim_cluster *c);

/* Returns the group with this brokerName, which must exist. */
struct world *cluster_group(struct sim_cluster *c, const char *broker);
/* Runs the events of all groups in the order of their times, or until a rule is broken. */
void cluster_advance(struct sim_cluster *c, uint64_t us);
/* Returns a group in which a rule was broken, or NULL. */
const struct world *cluster_failed(const struct sim_cluster *c);

#endif
