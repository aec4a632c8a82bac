/*
 * grpc_proxy.c - the calls that the handler sees when a network thread speaks HTTP/2; see grpc_thread.h.
 *
 * The thread checks the memory limits for requests, and the proxy those for responses. So a handler learns at once that
 * a message will not be sent. Of a reset or a deadline it learns later than the thread, as if the network were slower.
 */
#include "common/grpc/grpc_thread.h"

/* ---- tasks ---- */

static void submit(struct grpc_connection *connection, conn_task_fn task, struct grpc_command command,
                   struct str rest)
{
    struct grpc_command *data = conn_submit(connection->conn, task, sizeof command + rest.len);
    if (!data) {
        grpc_connection_cancel_calls(connection);
        return;
    }
    *data = command;
    copy_to((uint8_t *)(data + 1), rest);
}

static void send_message(struct grpc_call *call, struct str message, bool is_last)
{
    if (is_last)
        call->state = GRPC_CALL_FINISHED;
    grpc_call_set_queued_bytes(call, call->queued_bytes + message.len);
    submit(call->connection, grpc_thread_send,
           (struct grpc_command){.stream_id = call->stream_id, .is_last = is_last}, message);
}

static void finish(struct grpc_call *call, enum grpc_status status, const char *text, bool at_once)
{
    call->state = GRPC_CALL_FINISHED;
    submit(call->connection, grpc_thread_finish,
           (struct grpc_command){.stream_id = call->stream_id, .status = status, .at_once = at_once},
           text ? (struct str){text, strlen(text) + 1} : (struct str){"", 1});
}

static void drain(struct grpc_connection *connection)
{
    submit(connection, grpc_thread_drain, (struct grpc_command){0}, STR(""));
}

/* ---- events ---- */

/* Consecutive ids need no hash function. */
static void start_call(struct grpc_connection *connection, const struct grpc_event *event,
                       struct str metadata)
{
    struct grpc_call *call = grpc_call_new(connection, event->stream_id);
    call->id = event->call_id;
    call->deadline_ms = event->number;
    grpc_call_copy_metadata(call, metadata);
    call->path = grpc_call_metadata(call, ":path");
    grpc_call_update_held_bytes(call);
    HASH_ADD_BYHASHVALUE(hh, connection->server->proxies, id, sizeof call->id, (unsigned)call->id, call);
    grpc_call_announce(call, call->id);
}

static void continue_call(struct grpc_connection *connection, const struct grpc_event *event, struct str rest)
{
    const struct grpc_ops *ops = connection->worker->ops;
    struct grpc_call *call;
    HASH_FIND_BYHASHVALUE(hh, connection->server->proxies, &event->call_id, sizeof event->call_id,
                          (unsigned)event->call_id, call);
    if (!call)
        return;
    if (event->kind == GRPC_EVENT_CLOSE) {
        call->status = (enum grpc_status)event->number;
        call->trailers_sent = true;
        grpc_call_close(call);
    } else if (event->kind == GRPC_EVENT_BACKLOG) {
        call->backlog_bytes = event->number;
        grpc_call_set_queued_bytes(call, 0);
        grpc_call_update_held_bytes(call);
    } else if (grpc_call_is_open(call) && event->kind == GRPC_EVENT_MESSAGE) {
        ops->on_message(call, (const uint8_t *)rest.p, rest.len);
    } else if (grpc_call_is_open(call)) {
        ops->on_half_close(call);
    }
}

static void on_event(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct grpc_connection *connection = conn_data(conn);
    const struct grpc_event *event = (const void *)frame;
    struct str rest = {(const char *)(event + 1), len - sizeof *event};
    if (!connection || connection->ended)
        return;
    if (event->kind == GRPC_EVENT_CALL) {
        start_call(connection, event, rest);
    } else if (event->kind == GRPC_EVENT_END) {
        grpc_connection_cancel_calls(connection);
        conn_close_after_write(conn);
    } else {
        continue_call(connection, event, rest);
    }
}

/* ---- connections ---- */

static void free_connection(struct grpc_connection *connection)
{
    grpc_connection_close(connection);
    free(connection);
}

static void on_open(struct conn *conn)
{
    static const struct grpc_transport proxy = {send_message, finish, drain, free_connection, true};
    struct grpc_server *server = conn_user(conn);
    server->references++; /* It is for the thread. */
    struct grpc_connection *connection = grpc_connection_new(conn, &server->worker, &proxy);
    if (server->worker.draining)
        drain(connection);
}

const struct conn_ops grpc_proxy_ops = {on_event, on_open, grpc_connection_on_close};
