/*
 * spare.h - the spare assignment, which keeps a Java push consumer going when its replica's machine vanishes.
 *
 * The SDK has one connection for each list of addresses, and leaves a silent one only after two failed heartbeats. A
 * receive that is under way then still runs into its deadline. But each assignment has its own addresses and receives,
 * and any receive takes messages of all queues. So the consumer gets one more, which names only the other replicas.
 * Loop thread.
 */
#ifndef BROKER_GRPC_CONSUME_SPARE_H
#define BROKER_GRPC_CONSUME_SPARE_H

#include "broker/protocols/grpc/core/route.h"

/* A consumer that has had no message here for so long gets none, because it costs a connection and a long poll. */
#define SPARE_IDLE_MS 300000u

/* Returns the broker of the spare assignment, in the arena of this QueryAssignment, or NULL if its client gets none. */
Mq__Broker *spare_broker(struct call *call, const struct route *route, struct str group_name);

#endif
