/*
 * cluster_faults.h - what goes wrong between the groups of a cluster: partitions, also one-way and from the
 * nameserver, connections that are reset, and a group that is wholly down. Each group has its own faults too.
 */
#ifndef TESTS_SIM_CLUSTER_FAULTS_H
#define TESTS_SIM_CLUSTER_FAULTS_H

#include "tests/sim/world/cluster.h"

/* Starts these faults, and those of each group. */
void cluster_faults_start(struct sim_cluster *c);
/* Ends them all, until cluster_faults_resume. */
void cluster_faults_heal(struct sim_cluster *c);
void cluster_faults_resume(struct sim_cluster *c);

#endif
