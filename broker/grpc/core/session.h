/*
 * session.h - one gRPC client on one connection. To the rest of the broker it is what a remoting connection is.
 *
 * Some SDKs share a connection among the clients of a process, and some spread one client's calls over all replicas.
 * So a session may never see its client's settings, and no call may depend on them. Loop thread.
 */
#ifndef BROKER_GRPC_CORE_SESSION_H
#define BROKER_GRPC_CORE_SESSION_H

#include <sys/queue.h>

#include "broker/grpc/core/credential.h"
#include "broker/grpc/core/gateway.h"
#include "common/base/table.h"
#include "proto/messaging.pb-c.h"

struct call;

#define SESSION_NODE_JS 13 /* This is the remoting number of that language. */

struct session {
    struct gateway *gateway;
    struct client_handle handle;
    union addr peer;
    char *client_id;          /* x-mq-client-id */
    int32_t language;         /* The SDK's language, as remoting numbers it. */
    char version[16];         /* x-mq-client-version, or "" if that is longer */
    Mq__ClientType type;      /* It is unspecified until the client has sent settings or a heartbeat here. */
    uint64_t seen_ms;         /* The loop time of its last call. */
    bool closed;              /* Its requests are no longer carried out. */
    struct call *telemetry;   /* Its open Telemetry stream, or NULL. */
    void *consume;            /* This belongs to broker/grpc/consume, which frees it in on_session_end. */
    struct credential signer; /* The last credential that was accepted. */

    bool terminated; /* The client has sent NotifyClientTermination. */
    bool ended;      /* on_session_end was called. The client's later calls get a new session. */

    /* The rest is private to broker/grpc/core. */
    struct session_conn *conn;
    uint32_t calls, queued_requests;
    uint64_t close_ms; /* The loop time at which it closes, or 0 if that is not decided. */
    bool paused, evicted;
    LIST_HEAD(, bridge_request) requests;
    LIST_ENTRY(session) link;
    TAILQ_ENTRY(session) closing_link;
    UT_hash_handle hh;
};

/* Sends a command on the client's Telemetry stream. Returns false if this session has none. */
bool session_push(struct session *session, const Mq__TelemetryCommand *command);

/* Ends a session whose client has terminated. The requests that it has in flight are still answered. */
void session_terminate(struct session *session);

#endif
