/*
 * call.h - one call of the messaging service, from its decoded request to its last response.
 *
 * A call stays valid until its handler finishes it, also when the client has gone: then what is written is dropped.
 * The handler must finish it exactly once, and not while one of its bridge requests is unanswered. Loop thread.
 */
#ifndef BROKER_GRPC_CORE_CALL_H
#define BROKER_GRPC_CORE_CALL_H

#include "broker/protocols/grpc/core/arena.h"
#include "broker/protocols/grpc/core/session.h"
#include "common/grpc/grpc_server.h"

struct call {
    struct gateway *gateway;
    struct session *session; /* It stays valid as long as the call, but may be closed. */
    void *request;           /* The method's request message. It lies in the arena. */
    struct arena arena;      /* It is released when the call is finished. */
    uint64_t deadline_ms;    /* The loop time at which the client or a proxy gives up, or UINT64_MAX. */
    struct credential credential;
    bool cancelled; /* The client has reset the stream or disconnected, or its deadline has passed. */
    /* The handler may set these two. on_cancel is called at most once, and may finish the call. */
    void (*on_cancel)(struct call *call);
    void *data;

    /* The rest is private to broker/protocols/grpc/core and the listener. */
    struct grpc_call *stream; /* It is NULL once the transport has closed the call. */
    struct session_conn *conn;
    size_t held_bytes; /* This much counts against the limits of its connection. */
};

/* Returns the call for a stream of the transport, which came over session->conn, and counts it with `request_bytes`. */
struct call *call_new(struct session *session, struct grpc_call *stream, const struct credential *credential,
                      size_t request_bytes);
/* Responds with a status to a stream that gets no call. */
void call_refuse_stream(const struct gateway *gateway, struct grpc_call *stream, Mq__Code code, char *text);
/* Changes the bytes that a call counts against its connection's limits. Returns false if there is no room. */
bool call_resize(struct call *call, size_t bytes);
/* Returns true if the call's connection has never carried two calls at once, as nginx's never do. The end of such a
 * connection says nothing about the client's other calls. */
bool call_is_alone(const struct call *call);
/* Tells the call that the transport has closed its stream. */
void call_on_close(struct call *call);

/* Sends one message of a response stream. Returns false if the client will not get it. */
bool call_write(struct call *call, const ProtobufCMessage *response);
/* The same for the messages that `encode` makes, perhaps on another thread; see grpc_call_send_parts. */
bool call_write_parts(struct call *call, grpc_encode_fn encode, const struct str *parts, size_t count,
                      size_t bytes);
/* Returns grpc_call_all_queued_bytes, or 0 if the client has gone. */
uint64_t call_all_queued_bytes(const struct call *call);
/* Ends the response with gRPC status 0 now, and marks the call as cancelled without on_cancel. It is still to be
 * finished. A handler that must respond before its bridge request is answered uses this. */
void call_end(struct call *call);
/* Ends the response with gRPC status 0, and frees the call. */
void call_finish(struct call *call);
/* Writes `response`, which may lie in the call's arena, and finishes the call. */
void call_respond(struct call *call, const ProtobufCMessage *response);
/* The same for a response that is encoded already. */
void call_respond_encoded(struct call *call, struct str response);
/* Responds with nothing but a status, which fits every method, and finishes the call. */
void call_respond_status(struct call *call, Mq__Status *status);
/* The same with a new status. */
void call_fail(struct call *call, Mq__Code code, const char *fmt, ...) PRINTF_LIKE(3, 4);

#endif
