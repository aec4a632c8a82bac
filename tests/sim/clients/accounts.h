/*
 * accounts.h - an operator makes, changes and deletes a few users, roles and rules at random, so that many commands are
 * refused. It has no check of its own: checks.c compares the states of all replicas, also after restarts and snapshots.
 */
#ifndef TESTS_SIM_ACCOUNTS_H
#define TESTS_SIM_ACCOUNTS_H

#include "tests/sim/world/world.h"

void accounts_start(struct world *w);
/* Proposes SIM_ADMIN until the group has it, as a broker does with its first admin. */
void accounts_create_admin(struct world *w);

#endif
