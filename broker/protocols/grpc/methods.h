/* methods.h - the table of the messaging service's methods, and the handlers that have no header of their own. */
#ifndef BROKER_GRPC_METHODS_H
#define BROKER_GRPC_METHODS_H

#include "broker/protocols/grpc/core/call.h"

#define METHODS_SERVICE "apache.rocketmq.v2.MessagingService"

struct method {
    struct str name;
    const ProtobufCMessageDescriptor *request; /* It is NULL for Telemetry, whose requests are a stream. */
    void (*handle)(struct call *call);         /* It takes over the call; see call.h. */
};

/* Returns the method with this HTTP/2 path, or NULL. */
const struct method *methods_find(struct str path);

/* Handles QueryRoute. */
void query_route_handle(struct call *call);
/* Handles SendMessage. */
void send_message_handle(struct call *call);
/* Handles RecallMessage. */
void recall_message_handle(struct call *call);

#endif
