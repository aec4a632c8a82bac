/* grpc_fields.h - our fields in the remoting requests that the gRPC listener makes of its calls
 * (broker/protocols/grpc). */
#ifndef COMMON_GRPC_FIELDS_H
#define COMMON_GRPC_FIELDS_H

/* It is true in a heartbeat's body for a gRPC client, and in a route request for such a client. A POP_MESSAGE with
 * it gets RC_ILLEGAL_OPERATION if its group consumes lite topics, which the listener's replica may not know. */
#define FIELD_GRPC "lmqGrpc"
/* It is true in the pop of a push consumer, whose response then has at most one message of each FIFO key or lite topic.
 * SDKs work on a batch in parallel unless their group was orderly when they started, and Go's passes a failed message
 * even then. In a lite pop, a missing field counts as true. */
#define FIELD_ONE_PER_KEY "lmqOnePerKey"
/* In a send without a queue: NORMAL, FIFO, DELAY, TRANSACTION, LITE or PRIORITY
 * (broker/messaging/produce/typed_send.h). */
#define FIELD_MESSAGE_TYPE "lmqMessageType"
/* In such a send: its queue, if the listener has chosen among those of several broker groups. */
#define FIELD_CHOSEN_QUEUE "lmqQueueId"
/* In GET_SUBSCRIPTIONGROUP_CONFIG: the topic that a lite consumer names. */
#define FIELD_LITE_PARENT "lmqLiteParent"

#endif
