/*
 * static_clients.h - the users of a static topic: operators who create it and move its queues, and for each logical
 * queue a producer and a pull consumer. Their routes may be stale, so they ask any group.
 */
#ifndef TESTS_SIM_STATIC_CLIENTS_H
#define TESTS_SIM_STATIC_CLIENTS_H

#include "tests/sim/checks/move_history.h"

/* They last as long as the cluster. */
struct static_clients *static_clients_start(struct sim_cluster *c);
/* Returns true, and the cause, until each queue has taken a send after the faults, and has then been read again from
 * its beginning to its end. */
bool static_clients_are_waiting(const struct static_clients *all, char why[MONITOR_TEXT_MAX]);

#endif
