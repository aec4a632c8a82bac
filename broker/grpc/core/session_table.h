/* session_table.h - the records of sessions and their connections. Only sessions.c and usage.c use them. */
#ifndef BROKER_GRPC_CORE_SESSION_TABLE_H
#define BROKER_GRPC_CORE_SESSION_TABLE_H

#include "broker/grpc/core/session.h"

struct session_conn {
    uint64_t id;
    LIST_HEAD(, session) sessions;
    uint32_t session_count, calls;
    size_t held_bytes;
    UT_hash_handle hh;
};

struct sessions {
    struct gateway *gateway;
    struct session *open; /* by handle id */
    struct session_conn *conns;
    TAILQ_HEAD(, session) closing; /* by close_ms */
    uint64_t held_bytes;
    struct timer linger, expiry;
};

#endif
