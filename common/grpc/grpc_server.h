/*
 * grpc_server.h - a gRPC server that knows no schema: HTTP/2, message framing, metadata, deadlines and TLS.
 *
 * The handler of a call sees these events, in this order:
 *
 *     on_call -> on_message (once, or any number of times for a stream) -> on_close
 *
 * It answers at any time after on_call, with any number of messages and then grpc_call_finish. A call's pointer is
 * valid until its on_close returns. No callback ever runs inside a function of this header, except grpc_server_free.
 * All functions and callbacks but is_stream run on the loop's thread, even if network threads do the rest.
 */
#ifndef COMMON_GRPC_SERVER_H
#define COMMON_GRPC_SERVER_H

#include "common/net/conn.h"

/* These are the values of the grpc-status trailer. */
enum grpc_status {
    GRPC_OK = 0,
    GRPC_CANCELLED = 1,
    GRPC_UNKNOWN = 2,
    GRPC_INVALID_ARGUMENT = 3,
    GRPC_DEADLINE_EXCEEDED = 4,
    GRPC_NOT_FOUND = 5,
    GRPC_ALREADY_EXISTS = 6,
    GRPC_PERMISSION_DENIED = 7,
    GRPC_RESOURCE_EXHAUSTED = 8,
    GRPC_FAILED_PRECONDITION = 9,
    GRPC_ABORTED = 10,
    GRPC_OUT_OF_RANGE = 11,
    GRPC_UNIMPLEMENTED = 12,
    GRPC_INTERNAL = 13,
    GRPC_UNAVAILABLE = 14,
    GRPC_DATA_LOSS = 15,
    GRPC_UNAUTHENTICATED = 16,
};

struct grpc_call;
struct grpc_server;
struct tls_settings;

struct grpc_ops {
    /* A call's headers have arrived. The handler finishes a call to an unknown path with GRPC_UNIMPLEMENTED. */
    void (*on_call)(struct grpc_call *call);
    /* One whole request message has arrived, and is lent for this callback. None arrives after the call is finished.
     * Unless the call is a stream, the server itself fails it if the client sends no message or a second one. */
    void (*on_message)(struct grpc_call *call, const uint8_t *message, size_t len);
    /* The client of an open stream will send no more messages. This may be NULL if is_stream is. */
    void (*on_half_close)(struct grpc_call *call);
    /* The call is over. This is the last callback, and comes exactly once for each on_call. The status is the one that
     * the client was sent, by the handler or by the server (a deadline, a limit). It is GRPC_CANCELLED if the client
     * reset the call or its connection ended first. */
    void (*on_close)(struct grpc_call *call, enum grpc_status status);
    /* The connection with this conn_id has ended, and all its calls have had their on_close. This may be NULL. */
    void (*on_disconnect)(void *user, uint64_t conn_id);
    /* Returns true if calls to this path are bidirectional streams, whose response headers are sent at once. Any thread
     * may call it. It may be NULL if none are. */
    bool (*is_stream)(struct str path);
};

/* A limit of 0 selects the default in parentheses. */
struct grpc_limits {
    uint32_t connections_max;   /* (20,000) Further connections are closed at once. */
    uint32_t calls_max;         /* (1,024) This limits the concurrent calls of one connection. */
    uint32_t message_max_bytes; /* (8 MiB) A larger request message gets GRPC_RESOURCE_EXHAUSTED. */
    /* (64 MiB) This limits one connection's calls, partial requests and unread output. */
    uint32_t connection_max_bytes;
    uint64_t all_max_bytes; /* (256 MiB) Beyond this total, a connection may hold only its equal share. */
    uint32_t ping_ms;  /* (30 s) A client is pinged after this silence, and dropped after twice as much. */
    uint32_t drain_ms; /* (250 ms) A draining server waits at most so long for calls on their way. */
};

struct grpc_server_options {
    const char *host; /* The host and port are those of listener_open. */
    uint16_t port;
    const struct grpc_ops *ops; /* The callbacks must outlive the loop. */
    void *user;
    struct grpc_limits limits;
    const char *proxy_senders; /* This is as in struct conn_limits. */
    /* These are the process's TLS settings, whose mode holds for this port. NULL serves only plain text. */
    const struct tls_settings *tls;
    /* If the mode is permissive and no certificate is set, the server generates a self-signed one, and logs that. */
    bool may_self_sign;
    /* These threads do TLS and HTTP/2, and may be those of another listener. With NULL, one does the handshakes. */
    struct net_threads *threads;
};

/* Starts to listen. It waits for the disk to read TLS files. Returns the errors of listener_open and tls_new. */
int grpc_server_open(struct loop *loop, const struct grpc_server_options *options, struct grpc_server **out,
                     struct err *err) MUSTCHECK;
/* Gives up the port and sends GOAWAY, so that clients start their new calls elsewhere. Open calls continue, and
 * those that were already on their way are still taken. */
void grpc_server_drain(struct grpc_server *server);
/* Closes all connections, drops their unsent output and frees the server. The remaining on_close and on_disconnect
 * callbacks run inside. It must be called before loop_free, and not from a callback. NULL is allowed. */
void grpc_server_free(struct grpc_server *server);
/* Returns the port on which the server listens. */
uint16_t grpc_server_port(const struct grpc_server *server);

struct grpc_stats {
    uint32_t connections;
    uint32_t draining;     /* After grpc_server_drain, these connections have calls or may yet bring some. */
    uint32_t calls;        /* These calls have not had their on_close. */
    uint64_t held_bytes;   /* The calls hold this much memory. */
    uint64_t unsent_bytes; /* The sockets have not taken this output yet. */
};
/* Returns the current figures. It visits every connection. */
struct grpc_stats grpc_server_stats(const struct grpc_server *server);

/* Returns the call's path, such as "/package.Service/Method". It is lent until on_close returns. */
struct str grpc_call_path(const struct grpc_call *call);
/* Returns the first value of a request header, lent until on_close returns and followed by a NUL. The name is in lower
 * case, and may be ":authority". The result's pointer is NULL if the header is absent. */
struct str grpc_call_metadata(const struct grpc_call *call, const char *name);
/* Returns the loop_now_ms at which the server finishes the call with GRPC_DEADLINE_EXCEEDED, or UINT64_MAX. */
uint64_t grpc_call_deadline_ms(const struct grpc_call *call);
/* Returns a number between 2^62 and 2^63 that no other call or connection of this process ever has. */
uint64_t grpc_call_id(const struct grpc_call *call);
/* Returns the call's connection, for conn_id, conn_peer, conn_peer_address, conn_is_tls and conn_peer_names. */
const struct conn *grpc_call_conn(const struct grpc_call *call);
/* Returns the `user` of the server's options. */
void *grpc_call_user(const struct grpc_call *call);
/* Returns the handler's own pointer for this call, which is NULL at first. */
void *grpc_call_data(const struct grpc_call *call);
/* Sets the pointer that grpc_call_data returns. */
void grpc_call_set_data(struct grpc_call *call, void *data);
/* Returns false once the call is finished or cancelled. From then on, the functions below do nothing. */
bool grpc_call_is_open(const struct grpc_call *call);

/* Sends a copy of one response message. If that exceeds a memory limit, the call fails with GRPC_RESOURCE_EXHAUSTED. */
void grpc_call_send(struct grpc_call *call, const void *message, size_t len);
/* Returns a new buffer with one or more messages, each behind its prefix (grpc_wire.h). Any thread may call it. */
typedef struct buf *(*grpc_encode_fn)(const struct str *parts, size_t count);
#define GRPC_PARTS_MAX 128u /* This limits the parts of one grpc_call_send_parts. */
/* Sends the messages that `encode` makes of the parts. If the connection has a network thread, it runs there, on copies
 * that are not aligned. `bytes` is about the size of its result, and counts as in grpc_call_send. */
void grpc_call_send_parts(struct grpc_call *call, grpc_encode_fn encode, const struct str *parts,
                          size_t count, size_t bytes);
/* Sends the status behind all messages. The text may be NULL; it is copied, percent-encoded and cut to 1 KiB. */
void grpc_call_finish(struct grpc_call *call, enum grpc_status status, const char *text);
/* Sends a last message, and GRPC_OK behind it. */
void grpc_call_respond(struct grpc_call *call, const void *message, size_t len);
/* Returns how many bytes of this call wait for the client's flow-control window. */
size_t grpc_call_backlog(const struct grpc_call *call);
/* Returns how many bytes all calls of its server have sent that their network threads have yet to take. */
uint64_t grpc_call_all_queued_bytes(const struct grpc_call *call);

#endif
