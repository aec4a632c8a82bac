/*
 * orderly_clients.h - a group of orderly pull consumers that compete for the queues. Each locks a queue, goes on from
 * its committed offset and commits. Then it renews the lock, unlocks, or dies and leaves the lock to expire.
 */
#ifndef TESTS_SIM_ORDERLY_CLIENTS_H
#define TESTS_SIM_ORDERLY_CLIENTS_H

#include "tests/sim/checks/topic_history.h"
#include "tests/sim/clients/topic_admin.h"

/* Starts the consumers. The topic and its group must exist. */
void orderly_clients_start(struct world *w, struct topic_history *topic, const struct topic_route *route);

#endif
