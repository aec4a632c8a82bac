/*
 * grpc_call.c - one call on an HTTP/2 stream: its deadline, messages and status.
 *
 * A response is HEADERS, DATA frames whenever output waits, and trailers once the call is finished and its output is
 * written. Trailers are not subject to flow control, so a call that fails can always drop its output and end at once.
 */
#include "common/grpc/grpc_internal.h"

#define CALL_ID_BASE     (UINT64_C(1) << 62)
#define HEADERS_MAX      5     /* No header block of a response has more fields. */
#define SHARED_MIN_BYTES 4096u /* Less output is cheaper to copy than to refer to. */

/* ---- the response ---- */

static inline nghttp2_nv copied_header(const char *name, const char *value)
{
    return (nghttp2_nv){(uint8_t *)name, (uint8_t *)value, strlen(name), strlen(value),
                        NGHTTP2_NV_FLAG_NO_COPY_NAME};
}

/* The value is a static text, like every name. */
static inline nghttp2_nv header(const char *name, const char *value)
{
    nghttp2_nv field = copied_header(name, value);
    field.flags |= NGHTTP2_NV_FLAG_NO_COPY_VALUE;
    return field;
}

/* nghttp2 refuses a frame only if it lacks memory. The client then must not wait for the frame. */
static void check_submitted(struct grpc_call *call, int rc)
{
    if (rc < 0)
        conn_close(call->connection->conn);
}

static void submit_headers(struct grpc_call *call)
{
    if (call->headers_submitted)
        return;
    call->headers_submitted = true;
    nghttp2_nv fields[] = {header(":status", "200"), header("content-type", "application/grpc")};
    check_submitted(call, nghttp2_submit_headers(grpc_connection_session(call->connection), NGHTTP2_FLAG_NONE,
                                                 call->stream_id, NULL, fields,
                                                 sizeof fields / sizeof *fields, NULL));
}

/* The HTTP status is used only if the trailers are the whole response. */
static void submit_trailers(struct grpc_call *call, const char *http_status)
{
    nghttp2_nv fields[HEADERS_MAX];
    size_t count = 0;
    if (!call->headers_submitted) {
        fields[count++] = header(":status", http_status);
        fields[count++] = header("content-type", "application/grpc");
    }
    char number[I64_TEXT_MAX + 1];
    number[i64_text(call->status, number)] = 0;
    fields[count++] = copied_header("grpc-status", number);
    if (call->status_text)
        fields[count++] = copied_header("grpc-message", call->status_text);
    if (call->status == GRPC_UNIMPLEMENTED)
        fields[count++] = header("grpc-accept-encoding", "identity");
    call->headers_submitted = call->trailers_submitted = true;
    check_submitted(call,
                    nghttp2_submit_headers(grpc_connection_session(call->connection), NGHTTP2_FLAG_END_STREAM,
                                           call->stream_id, NULL, fields, count, NULL));
}

static void set_status(struct grpc_call *call, enum grpc_status status, const char *text)
{
    call->state = GRPC_CALL_FINISHED;
    call->status = status;
    free(call->status_text);
    call->status_text = text && *text ? grpc_encode_text(str_of(text)) : NULL;
}

/* Ends the call without the output that still waits. The caller flushes the connection. */
static void fail(struct grpc_call *call, enum grpc_status status, const char *text)
{
    if (call->state == GRPC_CALL_CLOSED || call->trailers_submitted)
        return;
    set_status(call, status, text);
    outq_release(&call->output);
    call->output = (struct outq){0};
    grpc_call_update_held_bytes(call);
    submit_trailers(call, "200");
}

/* Tells nghttp2 the length of the next DATA frame. grpc_call_write_output then supplies its bytes. */
static ssize_t size_data_frame(nghttp2_session *session, int32_t stream_id, uint8_t *buffer, size_t max_len,
                               uint32_t *flags, nghttp2_data_source *source, void *connection)
{
    (void)session, (void)stream_id, (void)buffer, (void)connection;
    struct grpc_call *call = source->ptr;
    *flags |= NGHTTP2_DATA_FLAG_NO_COPY;
    if (call->output.bytes > max_len)
        return (ssize_t)max_len;
    *flags |= NGHTTP2_DATA_FLAG_EOF;
    call->data_submitted = false;
    return (ssize_t)call->output.bytes;
}

/* A reference keeps the whole buffer in memory, but counts only with its own length. So the socket's queue gets one
 * only if flow control lets the rest of the output follow without a pause for the client. */
static bool may_share_output(struct grpc_call *call)
{
    nghttp2_session *session = grpc_connection_session(call->connection);
    return nghttp2_session_get_stream_remote_window_size(session, call->stream_id) >=
               (int64_t)call->output.bytes &&
           nghttp2_session_get_remote_window_size(session) >= (int64_t)call->connection->held_bytes;
}

void grpc_call_write_output(struct grpc_call *call, size_t len)
{
    while (len > 0) {
        ENSURE(call->output.count > 0);
        struct out_part part = call->output.parts[call->output.first];
        size_t count = part.len < len ? part.len : len;
        if (count >= SHARED_MIN_BYTES && may_share_output(call))
            grpc_connection_write_slice(call->connection, part.b, part.offset, count);
        else
            grpc_connection_write(call->connection, part.b->data + part.offset, count);
        outq_written(&call->output, count);
        len -= count;
    }
    if (call->output.bytes == 0) /* A stream may be idle for a long time now. */
        outq_release(&call->output);
    grpc_call_update_held_bytes(call);
    if (call->backlog_bytes > 0)
        call->connection->worker->on_backlog(call);
    if (call->output.bytes == 0 && call->state == GRPC_CALL_FINISHED && !call->trailers_submitted)
        submit_trailers(call, "200");
}

static void queue_output(struct grpc_call *call, struct buf *framed)
{
    outq_ref(&call->output, framed, 0, framed->len);
    grpc_call_update_held_bytes(call);
    submit_headers(call);
    if (call->data_submitted)
        return;
    call->data_submitted = true;
    nghttp2_data_provider provider = {.source.ptr = call, .read_callback = size_data_frame};
    check_submitted(call, nghttp2_submit_data(grpc_connection_session(call->connection), NGHTTP2_FLAG_NONE,
                                              call->stream_id, &provider));
}

void grpc_call_submit_messages(struct grpc_call *call, const struct grpc_messages *messages)
{
    queue_output(call, messages->encode(messages->parts, messages->count));
    if (messages->is_last)
        set_status(call, GRPC_OK, NULL);
    grpc_connection_flush(call->connection);
}

void grpc_call_submit_status(struct grpc_call *call, enum grpc_status status, const char *text, bool at_once)
{
    if (at_once || call->output.bytes == 0)
        fail(call, status, text);
    else
        set_status(call, status, text);
    grpc_connection_flush(call->connection);
}

/* ---- the request ---- */

/* Nearly all calls end in time, so they share one timer, which is not stopped for them. */
static void watch_deadline(struct grpc_connection *connection, uint64_t deadline_ms, uint64_t now_ms)
{
    if (deadline_ms >= connection->next_deadline_ms)
        return;
    connection->next_deadline_ms = deadline_ms;
    timer_start(&connection->deadline_timer, (uint32_t)(deadline_ms - now_ms));
}

void grpc_call_check_deadlines(void *connection_arg)
{
    struct grpc_connection *connection = connection_arg;
    uint64_t now_ms = loop_now_ms(connection->worker->loop), next_ms = UINT64_MAX;
    bool has_failed = false;
    for (struct grpc_call *call = TAILQ_FIRST(&connection->calls); call; call = TAILQ_NEXT(call, link)) {
        if (call->deadline_ms <= now_ms) {
            fail(call, GRPC_DEADLINE_EXCEEDED, "the call's deadline has passed");
            has_failed = true;
        } else if (call->deadline_ms < next_ms) {
            next_ms = call->deadline_ms;
        }
    }
    connection->next_deadline_ms = UINT64_MAX;
    watch_deadline(connection, next_ms, now_ms);
    if (has_failed)
        grpc_connection_flush(connection);
}

/* Returns false if grpc-timeout is malformed. A timeout beyond a timer's range of 49 days counts as none. */
static bool start_deadline(struct grpc_call *call)
{
    struct str value = grpc_call_metadata(call, "grpc-timeout");
    uint64_t timeout_ms = UINT64_MAX;
    if (value.p && !grpc_parse_timeout(value, &timeout_ms))
        return false;
    if (timeout_ms > UINT32_MAX)
        return true;
    uint64_t now_ms = loop_now_ms(call->connection->worker->loop);
    call->deadline_ms = now_ms + timeout_ms;
    watch_deadline(call->connection, call->deadline_ms, now_ms);
    return true;
}

static void refuse_http(struct grpc_call *call, const char *http_status, const char *text)
{
    set_status(call, GRPC_INTERNAL, text);
    submit_trailers(call, http_status);
}

void grpc_call_start(struct grpc_call *call)
{
    static _Atomic uint64_t last_serial;
    const struct grpc_server *server = call->connection->server;
    grpc_call_update_held_bytes(call);
    if (call->header_bytes > GRPC_METADATA_MAX_BYTES) {
        fail(call, GRPC_RESOURCE_EXHAUSTED, "the request's metadata exceeds 16 KiB");
    } else if (!str_is(grpc_call_metadata(call, ":method"), "POST")) {
        refuse_http(call, "405", "this is a gRPC port, and the method must be POST");
    } else if (!str_starts(grpc_call_metadata(call, "content-type"), "application/grpc")) {
        refuse_http(call, "415", "this is a gRPC port, and the content-type must be application/grpc");
    } else if (!grpc_connection_has_room(call->connection, 0)) {
        grpc_call_fail_for_memory(call);
    } else if (!start_deadline(call)) {
        fail(call, GRPC_INTERNAL,
             "grpc-timeout must be 1 to 8 digits and one of the units H, M, S, m, u and n");
    } else {
        call->path = grpc_call_metadata(call, ":path");
        call->is_stream = server->is_stream && server->is_stream(call->path);
        if (call->is_stream)
            submit_headers(call);
        grpc_call_announce(call, CALL_ID_BASE + atomic_fetch_add(&last_serial, 1) + 1);
    }
}

static void deliver_message(struct grpc_call *call)
{
    call->connection->worker->ops->on_message(call, call->reader.message, call->reader.len);
    grpc_reader_reset(&call->reader);
    grpc_call_update_held_bytes(call);
}

static void read_message(struct grpc_call *call, struct rd *input)
{
    struct err err;
    int rc = grpc_reader_feed(&call->reader, input, call->connection->server->limits.message_max_bytes, &err);
    grpc_call_update_held_bytes(call);
    if (rc == ERR_TOO_LARGE)
        fail(call, GRPC_RESOURCE_EXHAUSTED, err.text);
    else if (rc == ERR_INVALID)
        fail(call, GRPC_UNIMPLEMENTED, err.text);
    else if (rc == ERR_MALFORMED)
        fail(call, GRPC_INTERNAL, err.text);
    else if (!grpc_connection_has_room(call->connection, 0))
        grpc_call_fail_for_memory(call);
    else if (rc == 0 && call->is_stream)
        deliver_message(call);
}

/* A single request is delivered only at the end of its stream, so a malformed call never has an effect. */
void grpc_call_receive(struct grpc_call *call, const uint8_t *bytes, size_t len)
{
    struct rd input = rd_of(bytes, len);
    while (grpc_call_is_open(call) && rd_left(&input) > 0) {
        if (grpc_reader_is_complete(&call->reader))
            fail(call, GRPC_INTERNAL, "this method takes one request message, but a second one was sent");
        else
            read_message(call, &input);
    }
    if (!grpc_call_is_open(call)) {
        grpc_reader_reset(&call->reader);
        grpc_call_update_held_bytes(call);
    }
}

void grpc_call_half_close(struct grpc_call *call)
{
    if (!grpc_call_is_open(call))
        return;
    if (grpc_reader_is_complete(&call->reader))
        deliver_message(call);
    else if (call->reader.prefix_len > 0)
        fail(call, GRPC_INTERNAL, "the request ended in the middle of a message");
    else if (call->is_stream)
        call->connection->worker->ops->on_half_close(call);
    else
        fail(call, GRPC_INTERNAL, "this method takes one request message, but none was sent");
}
