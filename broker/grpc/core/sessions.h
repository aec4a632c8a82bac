/* sessions.h - the table of sessions and their connections, with its limits. For broker/grpc/core and the listener. */
#ifndef BROKER_GRPC_CORE_SESSIONS_H
#define BROKER_GRPC_CORE_SESSIONS_H

#include "broker/grpc/core/session.h"
#include "common/grpc/grpc_server.h"

struct sessions *sessions_new(struct gateway *gateway);
/* Frees the table, after every connection has been reported as closed. */
void sessions_free(struct sessions *sessions);
/* Returns the call for a stream of the transport. Returns NULL if it has refused the stream: the client has no id, or
 * is over a limit. */
struct call *sessions_open_call(struct gateway *gateway, struct grpc_call *stream, size_t request_bytes);
/* Closes all sessions of a connection. */
void sessions_on_disconnect(struct sessions *sessions, uint64_t conn_id);
/* Ends all Telemetry streams, so that their clients open new ones at another replica. */
void sessions_end_streams(struct sessions *sessions);
/* Returns the number of open sessions. */
uint32_t sessions_count(const struct sessions *sessions);

#endif
