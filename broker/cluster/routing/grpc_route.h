/* grpc_route.h - a topic's route as the gRPC listener needs it (docs/internals/formats/routing.md). Pure. */
#ifndef BROKER_ROUTING_GRPC_ROUTE_H
#define BROKER_ROUTING_GRPC_ROUTE_H

#include "broker/cluster/routing/view.h"

/* Writes the groups that have the view's topic. Returns false, and writes nothing, if there is none. */
bool grpc_route_write(const struct view *view, struct bld *out);

#endif
