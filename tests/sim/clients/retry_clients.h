/*
 * retry_clients.h - a group of concurrent pull consumers, one for each queue and one for the retry topic. They fail at
 * some messages, and at poison always. As Java's client does, they send such a message back by its position, and if
 * that fails, send a copy to the retry topic. They commit an offset only after that.
 */
#ifndef TESTS_SIM_RETRY_CLIENTS_H
#define TESTS_SIM_RETRY_CLIENTS_H

#include "tests/sim/checks/topic_history.h"
#include "tests/sim/clients/topic_admin.h"

/* Starts the consumers. The topic and its group must exist. */
void retry_clients_start(struct world *w, struct topic_history *topic, const struct topic_route *route);

#endif
