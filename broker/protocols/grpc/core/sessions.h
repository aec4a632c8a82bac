/* sessions.h - the table of sessions and their connections, with its limits. For broker/protocols/grpc/core and the
 * listener. */
#ifndef BROKER_GRPC_CORE_SESSIONS_H
#define BROKER_GRPC_CORE_SESSIONS_H

#include "broker/protocols/grpc/core/session.h"
#include "common/grpc/grpc_server.h"

struct sessions *sessions_new(struct gateway *gateway);
/* Frees the table, after sessions_close_all. */
void sessions_free(struct sessions *sessions);
/* Returns the call for a stream of the transport. Returns NULL if it has refused the stream: the client has no id, or
 * is over a limit. */
struct call *sessions_open_call(struct gateway *gateway, struct grpc_call *stream, size_t request_bytes);
/* Notes that the client of a finished call has not got all of its response; see renewal.h. */
void sessions_on_lost_response(struct gateway *gateway, const struct grpc_call *stream);
/* Closes the sessions that lasted only because of this connection. */
void sessions_on_disconnect(struct sessions *sessions, uint64_t conn_id);
/* Closes the remaining sessions, after every connection has been reported as closed. */
void sessions_close_all(struct sessions *sessions);
/* Ends a session whose client has gone without a word. */
void sessions_expire(struct session *session);
/* Ends all Telemetry streams, so that their clients open new ones at another replica. */
void sessions_end_streams(struct sessions *sessions);
/* Returns the number of open sessions. */
uint32_t sessions_count(const struct sessions *sessions);

/* Calls `fn` for each session that has not ended. It may end them. */
void sessions_each(struct sessions *sessions, void (*fn)(void *arg, struct session *session), void *arg);
/* These two go through the proven sessions of one client that have not ended, and return NULL after the last. */
struct session *sessions_first_of(const struct sessions *sessions, struct str user, struct str client_id);
struct session *sessions_next_of(const struct session *session);
/* Returns true if the session's calls have proved their user, or need not. */
bool sessions_is_proven(const struct session *session);
/* Returns true if the client awaits a call here, or has a connection that no other client has used. */
bool sessions_is_connected(const struct session *session);

#endif
