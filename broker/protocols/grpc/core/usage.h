/* usage.h - what the unfinished calls of a session hold, and the limits for that. For broker/protocols/grpc/core. */
#ifndef BROKER_GRPC_CORE_USAGE_H
#define BROKER_GRPC_CORE_USAGE_H

#include "broker/protocols/grpc/core/session.h"

/* Fails, and names the limit, if a connection has no room for a call of `bytes`. */
int usage_check(const struct sessions *sessions, const struct session_conn *conn, size_t bytes,
                struct err *err);
/* Counts a new call until usage_release. */
void usage_add(struct session *session, struct session_conn *conn, size_t bytes);
/* Changes some bytes of one call, unless they grow beyond a limit. Returns true if it did. */
bool usage_resize(struct sessions *sessions, struct session_conn *conn, size_t old_bytes, size_t new_bytes);
/* Ends the count of one call. This may free its session and the record of its connection. */
void usage_release(struct session *session, struct session_conn *conn, size_t bytes);
/* Frees a session if it is closed and has no calls, and the record of a client with its last session. */
void usage_free_if_unused(struct session *session);
/* Frees the record of a connection if it is closed and has no calls. */
void usage_free_conn_if_unused(struct session_conn *conn);

#endif
