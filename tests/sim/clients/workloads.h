/*
 * workloads.h - the ways of sending and consuming of which each seed runs a few, beside the clients that all seeds
 * have. A workload has a topic and a consumer group of its own name, an operator, a producer, consumers and their
 * checkers.
 */
#ifndef TESTS_SIM_WORKLOADS_H
#define TESTS_SIM_WORKLOADS_H

#include "tests/sim/world/world.h"

/* Returns true if there is a workload of this name. */
bool workloads_have(const char *name);
/* Starts the seed's workloads, or only the named one. They may change the tunables, so no replica may exist yet. */
void workloads_start(struct world *w, const char *only);

#endif
