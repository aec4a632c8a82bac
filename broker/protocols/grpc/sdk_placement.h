/*
 * sdk_placement.h - repeats the choice of a broker group that the Java, Go and Rust SDKs make for a message group.
 *
 * They hash it over the listed queues, and cannot start with an endpoint that is down. Nor can a route stop their
 * sends: Java's cannot start without a writable queue, and the others ignore permissions. So during an outage they get
 * too short a list, and the broker must choose for them. Loop thread.
 */
#ifndef BROKER_GRPC_SDK_PLACEMENT_H
#define BROKER_GRPC_SDK_PLACEMENT_H

#include "broker/protocols/grpc/core/route.h"

/* Returns true if the session is that of such an SDK. */
bool sdk_placement_knows(const struct session *session);
/* Returns true if the call comes from such an SDK, and routes keep the queues that this topic has on other groups. */
bool sdk_placement_applies(const struct call *call, struct str topic);
/* Returns the group that the SDK chooses among all writable queues, or NULL if there are none. */
const struct route_group *sdk_placement_choose(const struct call *call, const struct route *route,
                                               struct str message_group);

#endif
