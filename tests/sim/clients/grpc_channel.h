/*
 * grpc_channel.h - makes gRPC calls over a channel with `is_grpc` (channel.h, world/grpc_transport.h).
 */
#ifndef TESTS_SIM_GRPC_CHANNEL_H
#define TESTS_SIM_GRPC_CHANNEL_H

#include "proto/messaging.pb-c.h"
#include "tests/sim/clients/channel.h"

struct grpc_request {
    const char *client_id, *method;
    const ProtobufCMessage *message;
    uint32_t timeout_ms;
};

/* Like channel_send. Without `fn` it opens a stream. */
void grpc_channel_call(struct channel *c, const struct grpc_request *request, answer_fn fn, uint64_t tag);
/* Returns the response messages of an answer. They are none if there is no answer, or its deadline has passed. */
struct str grpc_channel_responses(struct world *w, const struct remoting_cmd *answer);
/* Takes the next response message, and returns it or NULL. The caller frees it with
 * protobuf_c_message_free_unpacked. */
void *grpc_channel_next(struct str *responses, const ProtobufCMessageDescriptor *type);
/* Returns true for OK. Any other status must be `expected`, or say "try again"; otherwise it fails the run. */
bool grpc_channel_is_ok(struct world *w, const char *call, const Mq__Status *status, Mq__Code expected);

#endif
