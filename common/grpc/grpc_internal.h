/*
 * grpc_internal.h - the structures behind grpc_server.h.
 *
 * A call is open, then finished (its status is chosen), then closed (its stream is gone). A closed call waits in its
 * server's list for on_close, so no pointer to a call becomes invalid while a handler or nghttp2 is running. A
 * connection is freed only after all of its calls.
 */
#ifndef COMMON_GRPC_INTERNAL_H
#define COMMON_GRPC_INTERNAL_H

#include <nghttp2/nghttp2.h>
#include <sys/queue.h>

#include "common/base/outq.h"
#include "common/base/pool.h"
#include "common/grpc/grpc_arena.h"
#include "common/grpc/grpc_server.h"
#include "common/grpc/grpc_wire.h"

#define GRPC_METADATA_MAX_BYTES (16u * 1024) /* This limits the names and values of one request's headers. */
#define GRPC_LOG_EVERY_MS       1000u

TAILQ_HEAD(grpc_call_list, grpc_call);

struct grpc_server {
    struct loop *loop;
    const struct grpc_ops *ops;
    void *user;
    struct grpc_limits limits;
    struct listener *listener;
    LIST_HEAD(, grpc_connection) connections;
    uint32_t connection_count;
    uint32_t call_count; /* It counts the calls between on_call and on_close. */
    struct grpc_call_list closed_calls;
    struct timer report_timer; /* It runs while closed_calls is not empty. */
    struct pool call_records;
    uint64_t held_bytes;
    bool draining;
};

struct grpc_connection {
    struct grpc_server *server;
    struct conn *conn;
    nghttp2_session *private_session; /* Only grpc_connection_session may read this. */
    struct grpc_arena arena;
    struct timer pack_timer; /* It runs while the arena is not packed. */
    bool recently_used;
    struct grpc_call_list calls; /* These calls are not closed. */
    LIST_ENTRY(grpc_connection) link;
    uint64_t held_bytes;
    struct timer ping_timer;
    struct timer deadline_timer; /* It is due at next_deadline_ms, unless that is UINT64_MAX. */
    uint64_t next_deadline_ms;   /* No call has an earlier deadline. */
    uint64_t last_input_ms;
    uint64_t refilled_ms;
    uint32_t control_budget; /* The client may send this many more frames that carry no request. */
    bool flooded;            /* The client has exceeded control_budget. */
    bool pinged;             /* Nothing has arrived since the server's last ping. */
    bool receiving;          /* nghttp2 is parsing input, and must not be asked for output. */
    bool ended;              /* The session is not used any more. */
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
    struct bld metadata; /* For each header: two lengths of 16 bits, the name, the value and a NUL. */
    struct grpc_reader reader;
    struct outq output; /* These response bytes wait for the client's flow-control window. */
    size_t held_bytes;  /* The totals of its connection and server include this much for it. */
    uint64_t deadline_ms;
    bool is_stream;
    bool headers_submitted, data_submitted, trailers_submitted;
    bool trailers_sent;
    TAILQ_ENTRY(grpc_call) link;
};

/* Creates a server that has no listener yet. */
struct grpc_server *grpc_server_new(struct loop *loop, const struct grpc_server_options *options);

/* Returns the session, unpacked. The pointer must not be kept beyond the current callback of the loop. */
nghttp2_session *grpc_connection_session(struct grpc_connection *connection);
/* Hands all that HTTP/2 may send now to the socket's queue. It may close calls, and the connection. */
void grpc_connection_flush(struct grpc_connection *connection);
/* Initializes and starts the timer that packs the session while it is idle. */
void grpc_connection_start_pack_timer(struct grpc_connection *connection);
/* Marks the session as ended, and closes all of its calls. */
void grpc_connection_cancel_calls(struct grpc_connection *connection);
/* Closes the call, whose stream is gone, and schedules its on_close. */
void grpc_call_close(struct grpc_call *call);

/* These callbacks serve the connections of a listener whose user is a server. */
extern const struct conn_ops grpc_connection_ops;
/* Sends GOAWAY. The connection closes after its last call. */
void grpc_connection_drain(struct grpc_connection *connection);
/* Cancels the calls, runs their on_close and the connection's on_disconnect, and frees it. The socket stays. */
void grpc_connection_free(struct grpc_connection *connection);
/* Appends a GOAWAY frame with an HTTP/2 error code and a text. */
void grpc_connection_put_goaway(struct bld *out, int32_t last_stream_id, uint32_t code, const char *text);

/* Creates the call of a stream whose headers begin. */
struct grpc_call *grpc_call_new(struct grpc_connection *connection, int32_t stream_id);
/* Stores one request header. */
void grpc_call_add_metadata(struct grpc_call *call, struct str name, struct str value);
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
/* Runs on_close for each closed call of the server, and frees those calls. */
void grpc_call_report_closed(void *server_arg);

#endif
