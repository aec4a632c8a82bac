/*
 * bridge.h - hands the requests of gRPC clients to the broker's dispatch, and returns the responses.
 *
 * Each request carries its client's handle, address and credential, so it is authorized, audited, ordered and forwarded
 * to the leader like one from a remoting connection. A consumer's pops, acks and changes are typed requests, which
 * become frames only to leave the process. The others are remoting requests, which also become frames to wait.
 * Loop thread, and never from inside a remoting handler.
 */
#ifndef BROKER_GRPC_CORE_BRIDGE_H
#define BROKER_GRPC_CORE_BRIDGE_H

#include "broker/protocols/grpc/core/call.h"
#include "common/rpc/dispatch.h"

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
/* Sends a request that belongs to no call, with the session's last accepted credential.
 * `done` may be NULL. It may be called after on_session_end, so `arg` must not depend on the session. */
void bridge_send_for(struct session *session, struct remoting_out *request, struct str body, bridge_fn done,
                     void *arg);

/* Who sends a typed request, and where to. */
struct bridge_path {
    struct session *session;
    struct call *call;   /* It gives the credential. If it is NULL, the rules of bridge_send_for hold. */
    const char *address; /* It is NULL for this broker group; otherwise see bridge_send_remote. */
};

/* What has become of a typed request, here or in another process. Its strings are lent. */
struct bridge_result {
    int32_t code;      /* It is RC_SUCCESS, or another of remoting's response codes. */
    struct str remark; /* It explains a refusal. */
    /* A pop and a change give these parts of the receipt handles. */
    uint64_t pop_time_ms, invisible_ms;
    bool fifo;
    struct str messages; /* These are a pop's, as they are stored. */
    struct buf *memory;  /* The messages lie in it, so a reference keeps them. */
};
/* It is called like a bridge_fn. */
typedef void (*bridge_result_fn)(void *arg, const struct bridge_result *result);

/* Returns a typed_request_new with the credential of `path`. */
struct typed_request *bridge_new_typed(struct bridge_path path, const struct typed_ops *ops, int32_t code,
                                       size_t size, size_t text_bytes);
/* Sends such a request along the same path, and takes over its reference. `done` may be NULL. */
void bridge_send_typed(struct bridge_path path, struct typed_request *request, bridge_result_fn done,
                       void *arg);
/* Answers a typed request that this replica has served. It takes over `messages`, which may be NULL, and ignores the
 * strings of `result`. Unlike the other functions, it is called from inside handlers. */
void bridge_answer(const struct reply_to *to, const struct bridge_result *result, struct buf *messages);

/* These two send a follower's own request to its leader, which trusts it. So the caller must have authorized the client
 * for what the request does or reveals. Without another leader, `done` gets RC_SERVICE_NOT_AVAILABLE. */
void bridge_tell_leader(const struct session *session, const struct remoting_out *request, struct str body);
void bridge_ask_leader(struct session *session, const struct remoting_out *request, bridge_fn done,
                       void *arg);

/* Sends a request to the remoting address of a replica of another group; see route_send. It is authorized here with
 * the call's credential, and then signed in the name of that user. */
void bridge_send_remote(struct call *call, const char *address, struct remoting_out *request, struct str body,
                        bridge_fn done, void *arg);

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
