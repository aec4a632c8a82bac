/*
 * operator.h - somebody who adds, removes and replaces replicas, and has no patience: he asks whoever thinks that it
 * leads, also in the moment of its election, while another change is under way, and twice in a row. It is the product
 * that has to refuse. Of the removed machines he switches some off and forgets others, which go on running.
 */
#ifndef TESTS_SIM_OPERATOR_H
#define TESTS_SIM_OPERATOR_H

#include "tests/sim/world/world.h"

void operator_start(struct world *w);
/* This replica has just been elected. */
void operator_on_elected(struct world *w, struct replica *r);

#endif
