/*
 * bridge.h - hands remoting requests of gRPC clients to the broker's dispatch, and returns the responses.
 *
 * Each request carries its client's handle, address and credential, so it is authorized, audited, ordered and forwarded
 * to the leader like one from a remoting connection. It becomes a frame only if it waits or is forwarded.
 * Loop thread, and never from inside a remoting handler.
 */
#ifndef BROKER_GRPC_CORE_BRIDGE_H
#define BROKER_GRPC_CORE_BRIDGE_H

#include "broker/protocols/grpc/core/call.h"

/* Gets the response, which is lent and never NULL. It is called exactly once, in a later turn of the loop, and may send
 * further requests. When the session closes first, the response is RC_SERVICE_NOT_AVAILABLE. */
typedef void (*bridge_fn)(void *arg, const struct remoting_cmd *response);

/* Gets the lent result of a send that this replica has stored, at once. It must not send further requests. */
typedef void (*bridge_stored_fn)(void *arg, const struct send_response *response);

/* Begins a request. The caller adds its fields with remoting_put_*. */
void bridge_begin(struct remoting_out *request, int32_t code);
/* Sends a request with the credential of `call`. Fields and body are copied. */
void bridge_send(struct call *call, struct remoting_out *request, struct str body, bridge_fn done, void *arg);
/* The same for a send. Either `stored` or `done` is called, with the call. */
void bridge_send_messages(struct call *call, struct remoting_out *request, struct str body,
                          bridge_stored_fn stored, bridge_fn done);
/* Sends a request that belongs to no call, such as the renewal of a lease, with the session's last accepted credential.
 * `done` may be NULL. It may be called after on_session_end, so `arg` must not depend on the session. */
void bridge_send_for(struct session *session, struct remoting_out *request, struct str body, bridge_fn done,
                     void *arg);

/* These two send a follower's own request to its leader, which trusts it. So the caller must have authorized the client
 * for what the request does or reveals. Without another leader, `done` gets RC_SERVICE_NOT_AVAILABLE. */
void bridge_tell_leader(const struct session *session, const struct remoting_out *request, struct str body);
void bridge_ask_leader(struct session *session, const struct remoting_out *request, bridge_fn done,
                       void *arg);

/* Sends a request to the remoting address of a replica of another group; see route_send. It is authorized here with
 * `credential`, and then signed in the name of that user. */
void bridge_send_remote(struct session *session, const struct credential *credential, const char *address,
                        struct remoting_out *request, struct str body, bridge_fn done, void *arg);

/* ---- for sessions and the listener ---- */

struct bridge *bridge_new(struct gateway *gateway);
/* Closes the connections to other groups and delivers all responses. Every session must be closed. */
void bridge_drain(struct bridge *bridge);
/* Frees a drained bridge, after the pipeline can no longer respond. */
void bridge_free(struct bridge *bridge);
/* Takes over a request that the broker sends to a client. A later turn passes it to the hooks. */
void bridge_notify(struct session *session, struct buf *frame);
/* Dispatches, in a later turn, the requests that were queued while the session was paused. */
void bridge_resume(struct session *session);
/* Fails the unanswered requests of a session that closes. */
void bridge_abort(struct session *session);

#endif
