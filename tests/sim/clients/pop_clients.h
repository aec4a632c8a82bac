/*
 * pop_clients.h - one producer and a group of POP consumers on a topic of their own. The consumers acknowledge early,
 * late, after a change of the invisible time, or never. They report to the world's pop_history.
 */
#ifndef TESTS_SIM_POP_CLIENTS_H
#define TESTS_SIM_POP_CLIENTS_H

#include "tests/sim/world/world.h"

/* Starts the clients, which consume in order or not. The result is given back with free(). */
struct pop_clients *pop_clients_start(struct world *w, bool fifo);

#endif
