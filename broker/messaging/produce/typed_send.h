/* typed_send.h - the rules for a send that names its message type, as those of gRPC clients do. Loop thread. */
#ifndef BROKER_PRODUCE_TYPED_SEND_H
#define BROKER_PRODUCE_TYPED_SEND_H

#include "broker/messaging/produce/send.h"
#include "broker/pipeline/config/settings.h"

/* Refuses the request with RC_ILLEGAL_OPERATION and returns false if the topic has another message.type than `type`.
 * A topic without one, or of type MIXED, accepts all. Otherwise it chooses the queue for a message group or lite
 * topic. */
bool typed_send_prepare(const struct request *req, struct str type, struct send_request *in);
/* Returns the place among `count` queues that RocketMQ's proxy gives to a message group or lite topic. */
uint32_t typed_send_consistent_hash(struct str key, uint32_t count);
/* Returns the queue that grpcMessageGroupPlacement gives a key among `count`. */
uint32_t typed_send_queue_of_key(const struct settings *settings, struct str key, uint32_t count);

#endif
