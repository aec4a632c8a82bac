/* ack_wire.h - reads the usual request of AckMessage. The result is protobuf-c's, which fuzz_grpc_messages checks. */
#ifndef BROKER_GRPC_ACK_WIRE_H
#define BROKER_GRPC_ACK_WIRE_H

#include "broker/protocols/grpc/core/arena.h"
#include "proto/messaging.pb-c.h"

/* Decodes a request into the arena if it has one entry, without a lite topic. Returns NULL for any other, which may
 * still be valid. Pure. */
Mq__AckMessageRequest *ack_wire_read_usual(struct arena *arena, struct str bytes);

#endif
