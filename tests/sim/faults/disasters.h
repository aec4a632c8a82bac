/*
 * disasters.h - faults after which a group goes on without entries that it had committed: a restore, a quorum forced
 * with a lagging replica, and a power cut of all machines with ASYNC_FLUSH. The first two are carried out with
 * trustEmptyStore (docs/operate/recovery.md), since mqrecover is a program of its own.
 */
#ifndef TESTS_SIM_DISASTERS_H
#define TESTS_SIM_DISASTERS_H

#include "tests/sim/world/world.h"

struct disasters *disasters_start(struct world *w);
void disasters_free(struct disasters *d);

#endif
