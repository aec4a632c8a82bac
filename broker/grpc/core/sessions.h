/* sessions.h - the table of sessions and their connections, with its limits. For broker/grpc/core and the listener. */
#ifndef BROKER_GRPC_CORE_SESSIONS_H
#define BROKER_GRPC_CORE_SESSIONS_H

#include "broker/grpc/core/session.h"
#include "common/grpc/grpc_server.h"

struct sessions *sessions_new(struct gateway *gateway);
/* Frees the table, after every connection has been reported as closed. */
void sessions_free(struct sessions *sessions);
/* Returns the session of a new call whose request has `bytes`, and counts that call until sessions_release. Returns
 * NULL, and names the limit in `err`, if the connection or the broker has too many clients, calls or bytes. */
struct session *sessions_acquire(struct sessions *sessions, struct grpc_call *stream, struct str client_id,
                                 size_t bytes, struct err *err);
/* Changes the bytes of one call, unless they grow beyond a limit. Returns true if it did. */
bool sessions_resize(struct session *session, size_t old_bytes, size_t new_bytes);
/* Ends the count of one call. This may free a closed session. */
void sessions_release(struct session *session, size_t bytes);
/* Closes all sessions of a connection. */
void sessions_on_disconnect(struct sessions *sessions, uint64_t conn_id);
/* Ends all Telemetry streams, so that their clients open new ones at another replica. */
void sessions_end_streams(struct sessions *sessions);
/* Returns the number of open sessions. */
uint32_t sessions_count(const struct sessions *sessions);

#endif
