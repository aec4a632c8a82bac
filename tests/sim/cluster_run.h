/*
 * cluster_run.h - one run of several broker groups (world/cluster.h).
 *
 * The empty groups start under faults, and have to form a cluster when those end. Then operators and clients work
 * under new faults for the given time. After that everything is healed, and has to converge.
 */
#ifndef TESTS_SIM_CLUSTER_RUN_H
#define TESTS_SIM_CLUSTER_RUN_H

#include "tests/sim/world/cluster.h"

/* Call it after cluster_init. It leaves the failure and the counters in the groups' worlds. */
void cluster_run(struct sim_cluster *c, uint64_t faults_us);

#endif
