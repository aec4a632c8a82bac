/*
 * later_leader.h - what a leader does about messages that wait: it delivers those that are due, asks the senders of
 * transactions that are undecided, and gives up those who never say. In the product this is broker/delay/deliver.c.
 */
#ifndef TESTS_SIM_LATER_LEADER_H
#define TESTS_SIM_LATER_LEADER_H

#include "tests/sim/world.h"

struct later_leader;

struct later_leader *later_leader_new(struct world *w);
void later_leader_free(struct later_leader *l);
void later_leader_start(struct later_leader *l);

#endif
