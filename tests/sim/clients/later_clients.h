/*
 * later_clients.h - those who send timers, which they may take back, and transactions, which they decide: soon, late,
 * when they are asked, or never; also twice, and the other way round.
 */
#ifndef TESTS_SIM_LATER_CLIENTS_H
#define TESTS_SIM_LATER_CLIENTS_H

#include "tests/sim/world/world.h"

struct later_clients *later_clients_start(struct world *w);
void later_clients_free(struct later_clients *c);

#endif
