/*
 * draining.h - in some runs, the clients' topic is relayed into a wider one. An operator starts the relay, and
 * pauses and resumes it.
 *
 *   B17 the copies are the stored messages, each once and in their order; only forgotten ones may be missing
 */
#ifndef TESTS_SIM_DRAINING_H
#define TESTS_SIM_DRAINING_H

#include "tests/sim/replica/replica.h"

struct draining *draining_start(struct world *w, bool is_on);
void draining_free(struct draining *d);
/* Some replica is the first to apply an entry, which is neither refused nor a repetition. */
void draining_on_apply(struct draining *d, struct replica *r, const struct dl_entry *e);

#endif
