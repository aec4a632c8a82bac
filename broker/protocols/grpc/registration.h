/* registration.h - registers gRPC clients in the broker's producer and consumer groups, through remoting heartbeats. */
#ifndef BROKER_GRPC_REGISTRATION_H
#define BROKER_GRPC_REGISTRATION_H

#include "broker/protocols/grpc/core/bridge.h"
#include "common/json/json.h"

/* Begins the JSON body of a heartbeat. The caller adds its groups, and ends the object. */
void registration_begin(struct jw *body, const struct session *session);
/* Begins the object of a consumer group. The caller may add its subscriptions, and ends the object. */
void registration_begin_consumer(struct jw *body, struct str group);
/* Sends the body with the credential of `call`. */
void registration_send(struct call *call, struct str body, bridge_fn done, void *arg);
/* Copies a consumer's heartbeat that this replica has accepted to the leader, if that is another one. Operators' tools
 * and the diagnosis see only the leader's consumers, and a gRPC client may be connected to a follower alone. */
void registration_tell_leader(const struct session *session, struct str body);
/* Begins the request that unregisters a client. `group` is empty for a producer. */
void registration_begin_unregister(struct remoting_out *out, const struct session *session, struct str group);
/* Tells the leader, if that is another replica, that a consumer has left its group. */
void registration_leave_at_leader(const struct session *session, struct str group);

#endif
