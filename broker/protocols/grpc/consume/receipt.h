/* receipt.h - one delivery of a message, and the remoting requests that acknowledge it or change its lease. */
#ifndef BROKER_GRPC_CONSUME_RECEIPT_H
#define BROKER_GRPC_CONSUME_RECEIPT_H

#include "broker/protocols/grpc/core/route.h"
#include "common/protocol/pop.h"

/* All its strings are lent. */
struct receipt {
    struct str group, topic;
    struct str lite_topic; /* It is empty unless the message was received from a lite topic. */
    struct pop_handle handle;
    struct str handle_text; /* It is empty unless the client has sent the handle. */
    const char *address; /* The remoting address of the broker group that has the lease; NULL for this one. */
};

/* A request with room for the text of its handle. */
struct receipt_request {
    struct remoting_out out;
    char handle[POP_HANDLE_MAX];
};

/* Begins the ACK_MESSAGE for a receipt, whose strings are lent until the request is sent. */
void receipt_begin_ack(struct receipt_request *request, const struct receipt *receipt);
/* Begins the CHANGE_MESSAGE_INVISIBLETIME that lets the lease end `invisible_ms` from now. */
void receipt_begin_change(struct receipt_request *request, const struct receipt *receipt,
                          int64_t invisible_ms);
/* Sends a request that belongs to no call to the receipt's broker group, as bridge_send_for does. */
void receipt_send_for(struct session *session, const struct receipt *receipt, struct receipt_request *request,
                      bridge_fn done, void *arg);
/* Returns true if the response to an ack or a change says that the handle is malformed, foreign or stale. */
bool receipt_is_refused(const struct remoting_cmd *response);
/* Returns true if `broker` names this replica's group. */
bool receipt_is_local(const struct gateway *gateway, struct str broker);
/* Returns the group of a route that has this name, or NULL. */
const struct route_group *receipt_find_group(const struct route *route, struct str broker);

#endif
