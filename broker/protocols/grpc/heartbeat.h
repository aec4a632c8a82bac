/* heartbeat.h - the calls with which a gRPC client stays in its groups, and leaves them. */
#ifndef BROKER_GRPC_HEARTBEAT_H
#define BROKER_GRPC_HEARTBEAT_H

#include "broker/protocols/grpc/core/call.h"

/* Handles Heartbeat. */
void heartbeat_handle(struct call *call);
/* Handles NotifyClientTermination. */
void heartbeat_handle_termination(struct call *call);

#endif
