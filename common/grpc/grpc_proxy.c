/*
 * grpc_proxy.c - the calls that the handler sees when a network thread speaks HTTP/2; see grpc_thread.h.
 *
 * The thread checks the memory limits for requests, and the proxy those for responses. So a handler learns at once that
 * a message will not be sent. Of a reset or a deadline it learns later than the thread, as if the network were slower.
 */
#include "common/grpc/grpc_thread.h"

/* ---- tasks ---- */

/* Returns the room for `len` bytes behind the command, or NULL if the connection has ended. */
static uint8_t *submit(struct grpc_connection *connection, conn_task_fn task, struct grpc_command command,
                       size_t len)
{
    struct grpc_command *data = conn_submit(connection->conn, task, sizeof command + len);
    if (!data) {
        grpc_connection_cancel_calls(connection);
        return NULL;
    }
    *data = command;
    return (uint8_t *)(data + 1);
}

static void send_messages(struct grpc_call *call, const struct grpc_messages *messages)
{
    if (messages->is_last)
        call->state = GRPC_CALL_FINISHED;
    grpc_call_set_queued_bytes(call, call->queued_bytes + messages->bytes);
    const struct str *end = messages->parts + messages->count;
    size_t len = 0;
    for (const struct str *part = messages->parts; part < end; part++)
        len += sizeof(uint32_t) + part->len;
    struct grpc_command command = {
        .stream_id = call->stream_id, .is_last = messages->is_last, .encode = messages->encode};
    uint8_t *room = submit(call->connection, grpc_thread_send, command, len);
    for (const struct str *part = messages->parts; room && part < end; part++) {
        put_le32(room, (uint32_t)part->len);
        room = copy_to(room + sizeof(uint32_t), *part);
    }
}

static void finish(struct grpc_call *call, enum grpc_status status, const char *text, bool at_once)
{
    call->state = GRPC_CALL_FINISHED;
    struct grpc_command command = {.stream_id = call->stream_id, .status = status, .at_once = at_once};
    struct str rest = text ? (struct str){text, strlen(text) + 1} : (struct str){"", 1};
    uint8_t *room = submit(call->connection, grpc_thread_finish, command, rest.len);
    if (room)
        copy_to(room, rest);
}

static void drain(struct grpc_connection *connection)
{
    submit(connection, grpc_thread_drain, (struct grpc_command){0}, 0);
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
    static const struct grpc_transport proxy = {send_messages, finish, drain, free_connection, true};
    struct grpc_server *server = conn_user(conn);
    server->references++; /* It is for the thread. */
    struct grpc_connection *connection = grpc_connection_new(conn, &server->worker, &proxy);
    if (server->worker.draining)
        drain(connection);
}

const struct conn_ops grpc_proxy_ops = {on_event, on_open, grpc_connection_on_close};
