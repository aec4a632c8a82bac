/*
 * resets.h - an operator resets all offsets of a group again and again, while its consumer pulls and commits. The
 * commits are taken under one reset and often reach the log, or another leader, after the next.
 *
 *   B16 a reset moves all offsets or none, and no commit that is older undoes it
 */
#ifndef TESTS_SIM_RESETS_H
#define TESTS_SIM_RESETS_H

#include "tests/sim/replica/replica.h"

/* Given back with free(). */
struct resets *resets_start(struct world *w);
/* Some replica is the first to apply an entry, which is not refused. */
void resets_on_apply(struct resets *all, struct replica *r, const struct dl_entry *e);

#endif
