/*
 * grpc_clients.h - a group of consumers that speak gRPC: two push consumers, whose leases the broker renews, and a
 * simple consumer. Each has a Telemetry stream, and goes from replica to replica. They acknowledge at once or after
 * longer than a lease, change invisible times, ask for dead letters, lose responses, and end with or without a word.
 */
#ifndef TESTS_SIM_GRPC_CLIENTS_H
#define TESTS_SIM_GRPC_CLIENTS_H

#include "tests/sim/checks/lite_history.h"

#define GRPC_SLOW_MAX_MS 42000u /* No listener takes longer. */

struct grpc_clients_opts {
    struct topic_history *topic;
    bool fifo;
    bool repeats_attempt_ids;  /* Java's SDK does so after a timeout, and Go's does not. */
    struct lite_history *lite; /* If it is set, they are a wildcard group of lite topics. */
};

/* Starts the consumers. The topic and its group must exist. */
void grpc_clients_start(struct world *w, const struct grpc_clients_opts *opts);

#endif
