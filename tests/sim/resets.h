/*
 * resets.h - an operator resets all offsets of a group again and again, while its consumer commits. The commits are
 * taken under one reset and often reach the log, or another leader, after the next.
 *
 *   B16 a reset moves all offsets or none, and no commit that is older undoes it
 */
#ifndef TESTS_SIM_RESETS_H
#define TESTS_SIM_RESETS_H

#include "tests/sim/world.h"

void resets_start(struct world *w);

#endif
