/*
 * grpc_connection.c - one HTTP/2 connection: it joins a socket to an nghttp2 session, and its streams to calls.
 *
 * What flow control permits goes to the socket's queue, and a large response in parts of GRPC_FLUSH_MAX_BYTES, one in a
 * turn. The listener's limits bound that queue, and it always ends on a frame boundary.
 */
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/grpc/grpc_internal.h"
#include "common/net/protected_mode.h"
#include "common/net/proxy_header.h"
#include "common/tls/tls.h"

#define FRAME_HEADER_BYTES      9u
#define STREAM_WINDOW_BYTES     (1 << 20) /* A client may send this much on one stream before it hears from us. */
#define CONNECTION_WINDOW_BYTES (8 << 20) /* It may send this much on all streams together. */
#define GOAWAY_MAX_BYTES        256u

/* A budget limits the frames that cost work but carry no request, such as pings and resets. Clients that measure their
 * bandwidth send a ping for each DATA frame that they receive, so each of those earns some budget. */
#define CONTROL_FRAMES_MAX        4096u
#define CONTROL_FRAMES_PER_SECOND 100u
#define CONTROL_FRAMES_PER_DATA   2u

/* Only releases of nghttp2 that have these limits of their own have the functions, some as a backport. */
// NOLINTNEXTLINE(readability-redundant-declaration): it makes the symbol optional.
void nghttp2_option_set_stream_reset_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
    __attribute__((weak));
// NOLINTNEXTLINE(readability-redundant-declaration): it makes the symbol optional.
void nghttp2_option_set_glitch_rate_limit(nghttp2_option *option, uint64_t burst, uint64_t rate)
    __attribute__((weak));

/* ---- the end ---- */

void grpc_connection_put_goaway(struct bld *out, int32_t last_stream_id, uint32_t code, const char *text)
{
    uint8_t frame[FRAME_HEADER_BYTES + 8] = {0};
    put_be32(frame, (uint32_t)(8 + strlen(text)) << 8 | NGHTTP2_GOAWAY);
    put_be32(frame + FRAME_HEADER_BYTES, (uint32_t)last_stream_id);
    put_be32(frame + FRAME_HEADER_BYTES + 4, code);
    bld_bytes(out, frame, sizeof frame);
    bld_str(out, str_of(text));
}

static void log_closed(const struct grpc_connection *connection, const char *cause)
{
    LOG_WARN_EVERY(GRPC_LOG_EVERY_MS, "gRPC connection closed", "peer=%s cause=\"%s\"",
                   conn_peer(connection->conn), cause);
}

/* The frame is built here because a session that has failed may no longer be asked for output. */
static void abort_connection(struct grpc_connection *connection, uint32_t code, const char *cause)
{
    log_closed(connection, cause);
    struct bld frame = bld_of(GOAWAY_MAX_BYTES);
    grpc_connection_put_goaway(
        &frame, nghttp2_session_get_last_proc_stream_id(grpc_connection_session(connection)), code, cause);
    ENSURE(!frame.full);
    conn_write_buf(connection->conn, bld_take(&frame));
    grpc_connection_cancel_calls(connection);
    conn_close_after_write(connection->conn);
}

/* A graceful shutdown has two steps (RFC 9113, section 6.8). The notice tells the client to start no calls. Once the
 * client has answered the ping behind it, all its calls have arrived, and the second GOAWAY names the last one. */
static const uint8_t drain_ping[8] = {'d', 'r', 'a', 'i', 'n'};

static void drain(struct grpc_connection *connection)
{
    if (connection->ended)
        return;
    connection->awaits_last_calls = true;
    timer_start(&connection->ping_timer, connection->server->limits.drain_ms);
    if (nghttp2_submit_shutdown_notice(grpc_connection_session(connection)) != 0)
        conn_close(connection->conn);
    grpc_connection_flush(connection);
}

static void refuse_further_calls(struct grpc_connection *connection)
{
    nghttp2_session *session = grpc_connection_session(connection);
    connection->awaits_last_calls = false;
    timer_start(&connection->ping_timer, connection->server->limits.ping_ms);
    if (nghttp2_submit_goaway(session, NGHTTP2_FLAG_NONE, nghttp2_session_get_last_proc_stream_id(session),
                              NGHTTP2_NO_ERROR, NULL, 0) != 0)
        conn_close(connection->conn);
    grpc_connection_flush(connection);
}

static void free_connection(struct grpc_connection *connection)
{
    grpc_connection_close(connection);
    timer_release(&connection->ping_timer);
    timer_release(&connection->deadline_timer);
    timer_release(&connection->flush_timer);
    nghttp2_session_del(grpc_connection_session(connection));
    timer_release(&connection->pack_timer);
    grpc_arena_release(&connection->arena);
    free(connection);
}

/* ---- floods ---- */

static void earn_budget(struct grpc_connection *connection, uint64_t frames)
{
    uint64_t budget = connection->control_budget + frames;
    connection->control_budget = (uint32_t)(budget < CONTROL_FRAMES_MAX ? budget : CONTROL_FRAMES_MAX);
}

/* Returns the result for a callback of nghttp2, which stops parsing when the budget is used up. */
static int spend_budget(struct grpc_connection *connection)
{
    uint64_t seconds = (connection->last_input_ms - connection->refilled_ms) / 1000;
    earn_budget(connection, seconds * CONTROL_FRAMES_PER_SECOND);
    connection->refilled_ms += seconds * 1000;
    if (connection->control_budget == 0) {
        connection->flooded = true;
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    }
    connection->control_budget--;
    return 0;
}

static int on_begin_frame(nghttp2_session *session, const nghttp2_frame_hd *frame, void *connection)
{
    (void)session;
    bool has_data =
        frame->type == NGHTTP2_DATA && (frame->length > 0 || (frame->flags & NGHTTP2_FLAG_END_STREAM));
    if (has_data || frame->type == NGHTTP2_HEADERS || frame->type == NGHTTP2_WINDOW_UPDATE)
        return 0;
    return spend_budget(connection);
}

static int on_invalid_frame(nghttp2_session *session, const nghttp2_frame *frame, int error, void *connection)
{
    (void)session, (void)frame, (void)error;
    return spend_budget(connection);
}

/* ---- input ---- */

static bool begins_call(const nghttp2_frame *frame)
{
    return frame->hd.type == NGHTTP2_HEADERS && frame->headers.cat == NGHTTP2_HCAT_REQUEST;
}

static int on_begin_headers(nghttp2_session *session, const nghttp2_frame *frame, void *connection)
{
    if (!begins_call(frame))
        return 0;
    struct grpc_call *call = grpc_call_new(connection, frame->hd.stream_id);
    return nghttp2_session_set_stream_user_data(session, call->stream_id, call) == 0
               ? 0
               : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* The headers of a call arrive without other frames between them, so their call is the newest, unless it was closed. */
static int on_header(nghttp2_session *session, const nghttp2_frame *frame, const uint8_t *name,
                     size_t name_len, const uint8_t *value, size_t value_len, uint8_t flags, void *arg)
{
    (void)session, (void)flags;
    struct grpc_connection *connection = arg;
    struct grpc_call *call = TAILQ_LAST(&connection->calls, grpc_call_list);
    /* nghttp2 has validated the field, so neither part contains a NUL. */
    if (call && call->stream_id == frame->hd.stream_id && begins_call(frame))
        grpc_call_add_metadata(call, (struct str){(const char *)name, name_len},
                               (struct str){(const char *)value, value_len});
    return 0;
}

static int on_data(nghttp2_session *session, uint8_t flags, int32_t stream_id, const uint8_t *bytes,
                   size_t len, void *connection)
{
    (void)flags, (void)connection;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call && call->id != 0)
        grpc_call_receive(call, bytes, len);
    return 0;
}

static int on_frame_received(nghttp2_session *session, const nghttp2_frame *frame, void *arg)
{
    struct grpc_connection *connection = arg;
    if (connection->awaits_last_calls && frame->hd.type == NGHTTP2_PING &&
        (frame->hd.flags & NGHTTP2_FLAG_ACK) &&
        memcmp(frame->ping.opaque_data, drain_ping, sizeof drain_ping) == 0)
        refuse_further_calls(connection);
    if (frame->hd.type != NGHTTP2_HEADERS && frame->hd.type != NGHTTP2_DATA)
        return 0;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call && begins_call(frame))
        grpc_call_start(call);
    if (call && call->id != 0 && (frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
        grpc_call_half_close(call);
    return 0;
}

/* It takes the place of on_frame_received for a connection that protected mode refuses. */
static int refuse_call(nghttp2_session *session, const nghttp2_frame *frame, void *)
{
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, frame->hd.stream_id);
    if (call && begins_call(frame))
        grpc_call_submit_status(call, GRPC_PERMISSION_DENIED, protected_mode_refusal(), true);
    return 0;
}

static int on_stream_close(nghttp2_session *session, int32_t stream_id, uint32_t code, void *connection)
{
    (void)code, (void)connection;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call) {
        (void)nghttp2_session_set_stream_user_data(session, stream_id, NULL);
        grpc_call_close(call);
    }
    return 0;
}

void grpc_connection_on_bytes(struct conn *conn, const uint8_t *bytes, size_t len)
{
    struct grpc_connection *connection = conn_data(conn);
    if (!connection || connection->ended)
        return;
    connection->last_input_ms = loop_now_ms(conn_loop(conn));
    connection->pinged = false;
    connection->receiving = true;
    ssize_t rc = nghttp2_session_mem_recv(grpc_connection_session(connection), bytes, len);
    connection->receiving = false;
    if (connection->flooded || rc == NGHTTP2_ERR_FLOODED)
        abort_connection(connection, NGHTTP2_ENHANCE_YOUR_CALM, "the client sent too many control frames");
    else if (rc == NGHTTP2_ERR_BAD_CLIENT_MAGIC && bytes[0] == TLS_FIRST_BYTE && !conn_is_tls(conn))
        abort_connection(connection, NGHTTP2_PROTOCOL_ERROR, "the client speaks TLS, which is disabled here");
    else if (rc == NGHTTP2_ERR_BAD_CLIENT_MAGIC &&
             proxy_header_begins((struct str){(const char *)bytes, len}))
        abort_connection(connection, NGHTTP2_PROTOCOL_ERROR, PROXY_UNEXPECTED);
    else if (rc == NGHTTP2_ERR_BAD_CLIENT_MAGIC)
        abort_connection(connection, NGHTTP2_PROTOCOL_ERROR,
                         "this is a gRPC port, but the client does not speak HTTP/2");
    else if (rc < 0)
        abort_connection(connection, NGHTTP2_PROTOCOL_ERROR, nghttp2_strerror((int)rc));
    else
        grpc_connection_flush(connection);
}

/* ---- output ---- */

static ssize_t write_bytes(nghttp2_session *session, const uint8_t *bytes, size_t len, int flags, void *arg)
{
    (void)session, (void)flags;
    struct grpc_connection *connection = arg;
    grpc_connection_write(connection, bytes, len);
    return conn_is_open(connection->conn) ? (ssize_t)len : NGHTTP2_ERR_CALLBACK_FAILURE;
}

/* DATA bypasses nghttp2's frame buffer. That saves a copy, and leaves most of that buffer's pages untouched. */
static int write_data_frame(nghttp2_session *session, nghttp2_frame *frame, const uint8_t *frame_header,
                            size_t len, nghttp2_data_source *source, void *arg)
{
    (void)session, (void)frame;
    struct grpc_connection *connection = arg;
    grpc_connection_write(connection, frame_header, FRAME_HEADER_BYTES);
    grpc_call_write_output(source->ptr, len);
    earn_budget(connection, CONTROL_FRAMES_PER_DATA);
    if (!conn_is_open(connection->conn))
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    connection->flushed_bytes += len;
    return connection->flushed_bytes < GRPC_FLUSH_MAX_BYTES ? 0 : NGHTTP2_ERR_PAUSE;
}

static int on_frame_sent(nghttp2_session *session, const nghttp2_frame *frame, void *connection)
{
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.error_code != NGHTTP2_NO_ERROR)
        log_closed(connection, nghttp2_http2_strerror(frame->goaway.error_code));
    /* A ping that was submitted together with the shutdown notice would overtake it. */
    if (frame->hd.type == NGHTTP2_GOAWAY && frame->goaway.last_stream_id == INT32_MAX &&
        nghttp2_submit_ping(session, NGHTTP2_FLAG_NONE, drain_ping) != 0)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    if (frame->hd.type != NGHTTP2_HEADERS || !(frame->hd.flags & NGHTTP2_FLAG_END_STREAM))
        return 0;
    int32_t stream_id = frame->hd.stream_id;
    struct grpc_call *call = nghttp2_session_get_stream_user_data(session, stream_id);
    if (call)
        call->trailers_sent = true;
    /* A client that is still sending is asked to stop, as RFC 9113 provides in section 8.1. */
    if (nghttp2_session_get_stream_remote_close(session, stream_id) == 0 &&
        nghttp2_submit_rst_stream(session, NGHTTP2_FLAG_NONE, stream_id, NGHTTP2_NO_ERROR) != 0)
        return NGHTTP2_ERR_CALLBACK_FAILURE;
    return 0;
}

/* ---- pings ---- */

static void on_ping_timer(void *arg)
{
    struct grpc_connection *connection = arg;
    uint32_t ping_ms = connection->server->limits.ping_ms;
    uint64_t silent_ms = loop_now_ms(connection->worker->loop) - connection->last_input_ms;
    if (connection->ended)
        return;
    if (connection->awaits_last_calls) {
        refuse_further_calls(connection);
        return;
    }
    if (silent_ms < ping_ms) {
        timer_start(&connection->ping_timer, ping_ms - (uint32_t)silent_ms);
        return;
    }
    if (connection->pinged) {
        log_closed(connection, "the client did not answer a ping");
        conn_close(connection->conn);
        return;
    }
    connection->pinged = true;
    timer_start(&connection->ping_timer, ping_ms);
    if (nghttp2_submit_ping(grpc_connection_session(connection), NGHTTP2_FLAG_NONE, NULL) != 0)
        conn_close(connection->conn);
    grpc_connection_flush(connection);
}

/* ---- the start ---- */

static nghttp2_session *new_session(struct grpc_connection *connection, bool is_refused)
{
    nghttp2_session_callbacks *callbacks;
    nghttp2_option *option;
    if (nghttp2_session_callbacks_new(&callbacks) != 0 || nghttp2_option_new(&option) != 0)
        fatal("out of memory: the options of an HTTP/2 session");
    nghttp2_session_callbacks_set_on_begin_frame_callback(callbacks, on_begin_frame);
    nghttp2_session_callbacks_set_on_invalid_frame_recv_callback(callbacks, on_invalid_frame);
    nghttp2_session_callbacks_set_on_begin_headers_callback(callbacks, on_begin_headers);
    nghttp2_session_callbacks_set_on_header_callback(callbacks, on_header);
    nghttp2_session_callbacks_set_on_data_chunk_recv_callback(callbacks, on_data);
    nghttp2_session_callbacks_set_on_frame_recv_callback(callbacks,
                                                         is_refused ? refuse_call : on_frame_received);
    nghttp2_session_callbacks_set_on_stream_close_callback(callbacks, on_stream_close);
    nghttp2_session_callbacks_set_send_callback(callbacks, write_bytes);
    nghttp2_session_callbacks_set_send_data_callback(callbacks, write_data_frame);
    nghttp2_session_callbacks_set_on_frame_send_callback(callbacks, on_frame_sent);
    nghttp2_option_set_no_closed_streams(option, 1);
    if (nghttp2_option_set_stream_reset_rate_limit) /* The budget of control frames is the only limit. */
        nghttp2_option_set_stream_reset_rate_limit(option, UINT32_MAX, UINT32_MAX);
    /* This limit counts the DATA frames that are on their way when a call is refused. */
    if (nghttp2_option_set_glitch_rate_limit)
        nghttp2_option_set_glitch_rate_limit(option, UINT32_MAX, UINT32_MAX);
    nghttp2_session *session;
    nghttp2_mem allocator = grpc_arena_init(&connection->arena, &connection->worker->spares);
    if (nghttp2_session_server_new3(&session, callbacks, connection, option, &allocator) != 0)
        fatal("out of memory: an HTTP/2 session");
    connection->arena.sealed = true;
    nghttp2_option_del(option);
    nghttp2_session_callbacks_del(callbacks);
    return session;
}

void grpc_connection_open(struct conn *conn, struct grpc_worker *worker)
{
    static const struct grpc_transport http2 = {grpc_call_submit_messages, grpc_call_submit_status, drain,
                                                free_connection, false};
    struct grpc_connection *connection = grpc_connection_new(conn, worker, &http2);
    const struct grpc_server *server = connection->server;
    connection->private_session = new_session(connection, protected_mode_refuses(conn_peer_address(conn)));
    connection->control_budget = CONTROL_FRAMES_MAX;
    connection->last_input_ms = connection->refilled_ms = loop_now_ms(worker->loop);
    grpc_connection_init_timers(connection);
    connection->next_deadline_ms = UINT64_MAX;
    timer_init(&connection->deadline_timer, worker->loop, grpc_call_check_deadlines, connection);
    timer_init(&connection->ping_timer, worker->loop, on_ping_timer, connection);
    timer_start(&connection->ping_timer, server->limits.ping_ms);

    nghttp2_settings_entry settings[] = {
        {NGHTTP2_SETTINGS_MAX_CONCURRENT_STREAMS, server->limits.calls_max},
        {NGHTTP2_SETTINGS_INITIAL_WINDOW_SIZE, STREAM_WINDOW_BYTES},
        {NGHTTP2_SETTINGS_MAX_HEADER_LIST_SIZE, GRPC_METADATA_MAX_BYTES},
    };
    if (nghttp2_submit_settings(grpc_connection_session(connection), NGHTTP2_FLAG_NONE, settings,
                                sizeof settings / sizeof *settings) != 0 ||
        nghttp2_session_set_local_window_size(grpc_connection_session(connection), NGHTTP2_FLAG_NONE, 0,
                                              CONNECTION_WINDOW_BYTES) != 0)
        conn_close(conn);
    grpc_connection_flush(connection);
    if (worker->draining)
        drain(connection);
}

static void on_open(struct conn *conn)
{
    struct grpc_server *server = conn_user(conn);
    grpc_connection_open(conn, &server->worker);
}

void grpc_connection_on_close(struct conn *conn, int why)
{
    (void)why;
    struct grpc_connection *connection = conn_data(conn);
    if (connection)
        connection->transport->free(connection);
}

const struct conn_ops grpc_connection_ops = {grpc_connection_on_bytes, on_open, grpc_connection_on_close};
