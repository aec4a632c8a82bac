/*
 * growth.h - does anything grow with the age of a group? A long run is measured after each of its rounds, when all
 * replicas are level. The rule (tests/sim/README.md):
 *
 *   G1  memory, checkpoint, disk and the work of a start are no larger in its last quarter than in the second
 *
 * The first quarter is for caches and windows to fill.
 */
#ifndef TESTS_SIM_GROWTH_H
#define TESTS_SIM_GROWTH_H

#include "tests/sim/world/world.h"

struct growth;

/* For a run of this length. Given back with free(). */
struct growth *growth_new(struct world *w, uint64_t run_us);
/* Also kills a replica and starts it again, to see what that takes. */
void growth_measure(struct growth *g);
/* Prints the figures. */
void growth_at_end(struct growth *g);

#endif
