/*
 * grpc_internal.h - the structures behind grpc_server.h.
 *
 * A call is open, then finished (its status is chosen), then closed (its stream is gone). A closed call waits in its
 * worker's list for on_close, so no pointer to a call becomes invalid while a handler or nghttp2 is running. A
 * connection is freed only after all of its calls.
 *
 * With network threads, each connection and call exists twice. The one on the thread speaks HTTP/2, and its handler is
 * grpc_thread.c. The one on the server's loop is a proxy (grpc_proxy.c), which the program's handler sees.
 */
#ifndef COMMON_GRPC_INTERNAL_H
#define COMMON_GRPC_INTERNAL_H

#include <nghttp2/nghttp2.h>
#include <stdatomic.h>
#include <sys/queue.h>

#include "common/base/outq.h"
#include "common/base/pool.h"
#include "common/base/table.h"
#include "common/grpc/grpc_arena.h"
#include "common/grpc/grpc_server.h"
#include "common/grpc/grpc_wire.h"

#define GRPC_METADATA_MAX_BYTES (16u * 1024) /* This limits the names and values of one request's headers. */
#define GRPC_METADATA_USUAL_BYTES \
    768u /* So much lies in the call itself. It holds the headers of the SDKs. */
#define GRPC_FLUSH_MAX_BYTES (512u << 10) /* A flush leaves further DATA for the next turn. */
#define GRPC_LOG_EVERY_MS    1000u

TAILQ_HEAD(grpc_call_list, grpc_call);

struct grpc_connection;

/* The connections and calls of one loop. */
struct grpc_worker {
    struct loop *loop;
    const struct grpc_ops *ops;
    void (*on_backlog)(struct grpc_call *call); /* The output of a call with backlog_bytes has shrunk. */
    LIST_HEAD(, grpc_connection) connections;
    uint32_t call_count; /* It counts the calls between on_call and on_close. */
    struct grpc_call_list closed_calls;
    struct timer report_timer; /* It runs while closed_calls is not empty. */
    struct pool call_records;
    struct grpc_spares spares;
    bool draining;
};

struct grpc_server {
    struct grpc_worker worker;
    void *user;
    struct listener *listener;
    struct grpc_call *proxies; /* They are found by their ids. */
    uint64_t queued_bytes;     /* It is the sum of its calls. */

    /* Network threads use the rest. Each of their connections has a reference, and so has the program. */
    bool (*is_stream)(struct str path);
    struct grpc_limits limits;
    _Atomic uint32_t references, connection_count;
    _Atomic uint64_t held_bytes;
};

/* Response messages before they are encoded, as in grpc_call_send_parts. With `is_last`, GRPC_OK follows them. */
struct grpc_messages {
    grpc_encode_fn encode;
    const struct str *parts;
    size_t count, bytes;
    bool is_last;
};

/* A connection speaks HTTP/2 itself, or is a proxy. These functions take only open calls. */
struct grpc_transport {
    /* The memory limits have been checked. */
    void (*send)(struct grpc_call *call, const struct grpc_messages *messages);
    /* With `at_once`, the output that still waits is dropped. */
    void (*finish)(struct grpc_call *call, enum grpc_status status, const char *text, bool at_once);
    /* Sends GOAWAY. The connection closes after its last call. */
    void (*drain)(struct grpc_connection *connection);
    /* Cancels the calls, runs their on_close and the connection's on_disconnect, and frees it. The socket stays. */
    void (*free)(struct grpc_connection *connection);
    bool is_proxy;
};

struct grpc_connection {
    struct grpc_server *server;
    struct grpc_worker *worker;
    const struct grpc_transport *transport;
    struct conn *conn;
    struct grpc_call_list calls; /* These calls are not closed. */
    LIST_ENTRY(grpc_connection) link;
    uint64_t held_bytes;
    uint64_t queued_bytes; /* It is the sum over its calls. */
    bool ended;            /* Its calls are closed, and it gets no more. */

    /* A proxy does not use the rest. */
    nghttp2_session *private_session; /* Only grpc_connection_session may read this. */
    struct grpc_arena arena;
    struct timer pack_timer; /* It runs while the arena is not packed. */
    uint64_t packed_ms;
    uint32_t pack_after_ms;
    bool recently_used;
    size_t flushed_bytes; /* The last flush has written so much DATA. */
    /* A flush that reaches GRPC_FLUSH_MAX_BYTES starts this timer. No other flush is done before it fires. */
    struct timer flush_timer;
    struct wr gathered; /* During a flush, small frames are collected here for one write. */
    struct timer ping_timer;
    struct timer deadline_timer; /* It is due at next_deadline_ms, unless that is UINT64_MAX. */
    uint64_t next_deadline_ms;   /* No call has an earlier deadline. */
    uint64_t last_input_ms;
    uint64_t refilled_ms;
    uint32_t control_budget; /* The client may send this many more frames that carry no request. */
    bool flooded;            /* The client has exceeded control_budget. */
    bool pinged;             /* Nothing has arrived since the server's last ping. */
    bool awaits_last_calls;  /* The shutdown notice is out, and ping_timer limits the wait. */
    bool receiving;          /* nghttp2 is parsing input, and must not be asked for output. */
};

enum grpc_call_state { GRPC_CALL_OPEN, GRPC_CALL_FINISHED, GRPC_CALL_CLOSED };

struct grpc_call {
    struct grpc_connection *connection;
    uint64_t id; /* It is 0 for a call that the handler has not seen. */
    int32_t stream_id;
    enum grpc_call_state state;
    enum grpc_status status;
    char *status_text; /* It is percent-encoded, or NULL. */
    void *data;
    uint8_t *metadata; /* For each header: two lengths of 16 bits, the name, the value and a NUL. */
    uint32_t metadata_len, metadata_cap;
    uint32_t header_bytes; /* They count against GRPC_METADATA_MAX_BYTES. Headers beyond it are not kept. */
    struct str path;
    struct grpc_reader reader;
    struct outq output;   /* These response bytes wait for the client's flow-control window. */
    size_t backlog_bytes; /* The proxy has been told that so much waits in `output`. */
    size_t queued_bytes;  /* A proxy has sent so much since it last heard from the thread. */
    size_t held_bytes;    /* The totals of its connection and server include this much for it. */
    uint64_t deadline_ms;
    bool is_stream;
    bool headers_submitted, data_submitted, trailers_submitted;
    bool trailers_sent;
    TAILQ_ENTRY(grpc_call) link;
    UT_hash_handle hh; /* A proxy is in its server's table until it is closed. */
    uint8_t usual_metadata[];
};

/* ---- grpc_record.c ---- */

void grpc_worker_init(struct grpc_worker *worker, struct loop *loop, const struct grpc_ops *ops);
void grpc_worker_release(struct grpc_worker *worker);
/* Frees the server with its last reference. Any thread. */
void grpc_server_unref(struct grpc_server *server);

/* Charges the server for the messages that a proxy has sent, until the thread has taken them. */
void grpc_call_set_queued_bytes(struct grpc_call *call, size_t bytes);

/* Creates the connection of a socket whose user is a server. */
struct grpc_connection *grpc_connection_new(struct conn *conn, struct grpc_worker *worker,
                                            const struct grpc_transport *transport);
/* Marks the connection as ended, and closes all of its calls. */
void grpc_connection_cancel_calls(struct grpc_connection *connection);
/* Cancels the calls, and runs their on_close and the connection's on_disconnect. The caller frees it. */
void grpc_connection_close(struct grpc_connection *connection);
bool grpc_connection_has_room(const struct grpc_connection *connection, size_t more_bytes);

struct grpc_call *grpc_call_new(struct grpc_connection *connection, int32_t stream_id);
/* Stores one request header. */
void grpc_call_add_metadata(struct grpc_call *call, struct str name, struct str value);
/* Copies the `metadata` of another call to a new one. */
void grpc_call_copy_metadata(struct grpc_call *call, struct str metadata);
/* Hands the call to on_call. */
void grpc_call_announce(struct grpc_call *call, uint64_t id);
/* Brings the totals of connection and server up to date. */
void grpc_call_update_held_bytes(struct grpc_call *call);
void grpc_call_fail_for_memory(struct grpc_call *call);
/* Closes the call, whose stream is gone, and schedules its on_close. */
void grpc_call_close(struct grpc_call *call);

/* ---- grpc_session.c ---- */

/* Returns the session, unpacked. The pointer must not be kept beyond the current callback of the loop. */
nghttp2_session *grpc_connection_session(struct grpc_connection *connection);
/* Hands what HTTP/2 may send now to the socket's queue. It may close calls, and the connection. */
void grpc_connection_flush(struct grpc_connection *connection);
/* Takes output of the session, during a flush. */
void grpc_connection_write(struct grpc_connection *connection, const void *bytes, size_t len);
/* The same without a copy. It takes a reference of its own. */
void grpc_connection_write_slice(struct grpc_connection *connection, struct buf *b, size_t offset,
                                 size_t len);
/* Initializes flush_timer and pack_timer, and starts the latter. */
void grpc_connection_init_timers(struct grpc_connection *connection);

/* ---- grpc_call.c ---- */

/* Checks the complete headers, and refuses the call or hands it to on_call. */
void grpc_call_start(struct grpc_call *call);
/* Takes the payload of a DATA frame, or a part of it. */
void grpc_call_receive(struct grpc_call *call, const uint8_t *bytes, size_t len);
/* Takes the end of the client's side of the stream. */
void grpc_call_half_close(struct grpc_call *call);
/* Fails the calls of a connection whose deadline has passed. It is the callback of deadline_timer. */
void grpc_call_check_deadlines(void *connection_arg);
/* Moves the first `len` bytes of the call's output to the socket's queue. */
void grpc_call_write_output(struct grpc_call *call, size_t len);
/* These two are HTTP/2's part of struct grpc_transport. */
void grpc_call_submit_messages(struct grpc_call *call, const struct grpc_messages *messages);
void grpc_call_submit_status(struct grpc_call *call, enum grpc_status status, const char *text, bool at_once);

/* ---- grpc_connection.c ---- */

/* These callbacks serve the connections of a listener whose user is a server, on its loop. */
extern const struct conn_ops grpc_connection_ops;
/* Starts HTTP/2 on a socket. The other two are callbacks of struct conn_ops. */
void grpc_connection_open(struct conn *conn, struct grpc_worker *worker);
void grpc_connection_on_bytes(struct conn *conn, const uint8_t *bytes, size_t len);
void grpc_connection_on_close(struct conn *conn, int why);
/* Appends a GOAWAY frame with an HTTP/2 error code and a text. */
void grpc_connection_put_goaway(struct bld *out, int32_t last_stream_id, uint32_t code, const char *text);

/* ---- grpc_proxy.c and grpc_server.c ---- */

/* These callbacks take the place of grpc_connection_ops if the sockets are on network threads. */
extern const struct conn_ops grpc_proxy_ops;
/* Creates a server that has no listener yet. */
struct grpc_server *grpc_server_new(struct loop *loop, const struct grpc_server_options *options);

#endif
