/*
 * pop_clients.h - a group of POP consumers that speak remoting. They acknowledge early, late, after a change of the
 * invisible time, or never. They lose responses, and always fail at some messages. An operator asks for their lag.
 */
#ifndef TESTS_SIM_POP_CLIENTS_H
#define TESTS_SIM_POP_CLIENTS_H

#include "tests/sim/checks/lite_history.h"
#include "tests/sim/clients/topic_admin.h"

struct pop_clients_opts {
    struct topic_history *topic;
    const struct topic_route *route;
    bool fifo, by_priority;
    struct lite_history *lite; /* If it is set, they pop lite topics. */
    bool changes_subscriptions;
};

/* Starts the consumers. The topic and its group must exist. */
void pop_clients_start(struct world *w, const struct pop_clients_opts *opts);

#endif
