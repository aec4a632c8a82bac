/* session_table.h - the records of sessions, their clients and their connections. For broker/protocols/grpc/core. */
#ifndef BROKER_GRPC_CORE_SESSION_TABLE_H
#define BROKER_GRPC_CORE_SESSION_TABLE_H

#include "broker/protocols/grpc/core/session.h"

/* It lives as long as one of its sessions. */
struct session_client {
    LIST_HEAD(, session) sessions;
    UT_hash_handle hh;
    char key[]; /* The user and the client id, each followed by a NUL. */
};

/* It lives until its connection has closed and its calls are finished. */
struct session_conn {
    uint64_t id;
    TAILQ_HEAD(, session)
    sessions; /* Their last call came this way. The one that called longest ago is first. */
    uint32_t session_count, calls;
    size_t held_bytes;
    uint32_t client_hash; /* The hash of its first client's key. */
    bool is_shared;       /* It has carried calls of several clients. */
    bool is_multiplexed;  /* It has carried several calls at once. */
    bool is_broken;       /* It ended while a call was awaited. */
    bool closed;
    UT_hash_handle hh;
};

struct sessions {
    struct gateway *gateway;
    struct session *open; /* by handle id */
    struct session_client *clients;
    struct session_conn *conns;
    TAILQ_HEAD(, session) closing; /* by close_ms */
    uint64_t held_bytes;
    struct timer linger, expiry;
};

#endif
