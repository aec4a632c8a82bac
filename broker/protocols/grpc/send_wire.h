/*
 * send_wire.h - reads and writes the protobuf messages of SendMessage, at a fifth of the cost of protobuf-c.
 *
 * The results are those of protobuf-c, which fuzz_grpc_messages checks. Pure.
 */
#ifndef BROKER_GRPC_SEND_WIRE_H
#define BROKER_GRPC_SEND_WIRE_H

#include "broker/protocols/grpc/core/arena.h"
#include "proto/messaging.pb-c.h"

#define SEND_WIRE_KEYS_MAX       8u
#define SEND_WIRE_PROPERTIES_MAX 16u

/* Decodes a request into the arena if it is of the usual form: one message, with only the fields that producers set,
 * and with no more keys and properties than the limits above. Returns NULL for any other, which may still be valid. */
Mq__SendMessageRequest *send_wire_read_usual(struct arena *arena, struct str bytes);

/* The result for one message that was stored. */
struct send_wire_entry {
    struct str message_id, transaction_id, recall_handle;
    uint64_t offset;
};

/* Returns the encoded SendMessageResponse, in the arena. All of its statuses are status_ok(). */
struct str send_wire_write(struct arena *arena, const struct send_wire_entry *entries, size_t count);

#endif
