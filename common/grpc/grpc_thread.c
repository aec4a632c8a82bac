/* grpc_thread.c - the handler of calls on a network thread, which passes them to their proxies; see grpc_thread.h. */
#include "common/grpc/grpc_thread.h"

#include "common/base/mem.h"

/* It exists while this thread has a connection. */
static _Thread_local struct grpc_worker *own_worker;

/* ---- events ---- */

static void pass_up(const struct grpc_call *call, enum grpc_event_kind kind, uint64_t number, struct str rest)
{
    struct grpc_event event = {kind, call->stream_id, call->id, number};
    conn_pass_up(call->connection->conn, (struct str){(const char *)&event, sizeof event}, rest);
}

static void on_call(struct grpc_call *call)
{
    pass_up(call, GRPC_EVENT_CALL, call->deadline_ms,
            (struct str){(const char *)call->metadata, call->metadata_len});
}

static void on_message(struct grpc_call *call, const uint8_t *message, size_t len)
{
    pass_up(call, GRPC_EVENT_MESSAGE, 0, (struct str){(const char *)message, len});
}

static void on_half_close(struct grpc_call *call)
{
    pass_up(call, GRPC_EVENT_HALF_CLOSE, 0, STR(""));
}

static void on_backlog(struct grpc_call *call)
{
    call->backlog_bytes = call->output.bytes;
    pass_up(call, GRPC_EVENT_BACKLOG, call->backlog_bytes, STR(""));
}

/* A handler tells a broken connection from a client's reset by the connection's state, so that must change first. */
static void on_close(struct grpc_call *call, enum grpc_status status)
{
    bool is_broken = status == GRPC_CANCELLED && !conn_is_open(call->connection->conn);
    pass_up(call, is_broken ? GRPC_EVENT_END : GRPC_EVENT_CLOSE, status, STR(""));
}

/* ---- tasks ---- */

static struct grpc_call *open_call(const struct conn *socket, const struct grpc_command *command)
{
    struct grpc_connection *connection = conn_data(socket);
    if (connection->ended)
        return NULL;
    struct grpc_call *call =
        nghttp2_session_get_stream_user_data(grpc_connection_session(connection), command->stream_id);
    return call && grpc_call_is_open(call) ? call : NULL;
}

void grpc_thread_send(struct conn *socket, const void *data, size_t len)
{
    const struct grpc_command *command = data;
    struct grpc_call *call = open_call(socket, command);
    if (!call)
        return;
    struct str parts[GRPC_PARTS_MAX];
    struct grpc_messages messages = {.encode = command->encode, .parts = parts, .is_last = command->is_last};
    for (struct rd left = rd_of(command + 1, len - sizeof *command); rd_left(&left) > 0;)
        parts[messages.count++] = rd_str(&left, rd_le32(&left));
    grpc_call_submit_messages(call, &messages);
    /* Either this event or the end of the call tells the proxy that the message has been taken. */
    if (!command->is_last || call->output.bytes > 0 || call->backlog_bytes > 0)
        on_backlog(call);
}

void grpc_thread_finish(struct conn *socket, const void *data, size_t len)
{
    (void)len;
    const struct grpc_command *command = data;
    struct grpc_call *call = open_call(socket, command);
    if (call)
        grpc_call_submit_status(call, command->status, (const char *)(command + 1), command->at_once);
}

void grpc_thread_drain(struct conn *socket, const void *data, size_t len)
{
    (void)data, (void)len;
    struct grpc_connection *connection = conn_data(socket);
    connection->transport->drain(connection);
}

/* ---- sockets ---- */

static void on_socket_open(struct conn *socket)
{
    static const struct grpc_ops ops = {
        .on_call = on_call, .on_message = on_message, .on_half_close = on_half_close, .on_close = on_close};
    if (!own_worker) {
        own_worker = mem_new(1, sizeof *own_worker);
        grpc_worker_init(own_worker, conn_loop(socket), &ops);
        own_worker->on_backlog = on_backlog;
    }
    grpc_connection_open(socket, own_worker);
}

/* When a loop is freed, its last sockets are closed by another thread, which has no worker. */
static void on_socket_close(struct conn *socket, int why)
{
    const struct grpc_connection *connection = conn_data(socket);
    struct grpc_worker *worker = connection->worker;
    grpc_connection_on_close(socket, why);
    grpc_server_unref(conn_user(socket));
    if (!LIST_EMPTY(&worker->connections))
        return;
    grpc_worker_release(worker);
    free(worker);
    own_worker = NULL;
}

const struct conn_ops grpc_thread_ops = {grpc_connection_on_bytes, on_socket_open, on_socket_close};
