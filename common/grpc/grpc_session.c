/*
 * grpc_session.c - what calls and their connection both need of the HTTP/2 session: access to it, its output, and
 * closing the calls whose streams are gone.
 */
#include "common/grpc/grpc_internal.h"

#define PACK_AFTER_MS 100u /* A session is packed after one to two such periods without use. */

/* ---- idle sessions ---- */

nghttp2_session *grpc_connection_session(struct grpc_connection *connection)
{
    if (connection->arena.packed) {
        grpc_arena_unpack(&connection->arena);
        timer_start(&connection->pack_timer, PACK_AFTER_MS);
    }
    connection->recently_used = true;
    return connection->private_session;
}

static void on_pack_timer(void *arg)
{
    struct grpc_connection *connection = arg;
    if (connection->recently_used)
        timer_start(&connection->pack_timer, PACK_AFTER_MS);
    else
        grpc_arena_pack(&connection->arena);
    connection->recently_used = false;
}

void grpc_connection_start_pack_timer(struct grpc_connection *connection)
{
    timer_init(&connection->pack_timer, connection->server->loop, on_pack_timer, connection);
    timer_start(&connection->pack_timer, PACK_AFTER_MS);
}

/* ---- closing and flushing ---- */

void grpc_call_close(struct grpc_call *call)
{
    struct grpc_server *server = call->connection->server;
    call->state = GRPC_CALL_CLOSED;
    if (!call->trailers_sent)
        call->status = GRPC_CANCELLED;
    TAILQ_REMOVE(&call->connection->calls, call, link);
    if (TAILQ_EMPTY(&server->closed_calls))
        timer_start(&server->report_timer, 0);
    TAILQ_INSERT_TAIL(&server->closed_calls, call, link);
}

void grpc_connection_cancel_calls(struct grpc_connection *connection)
{
    connection->ended = true;
    while (!TAILQ_EMPTY(&connection->calls))
        grpc_call_close(TAILQ_FIRST(&connection->calls));
}

void grpc_connection_flush(struct grpc_connection *connection)
{
    nghttp2_session *session = grpc_connection_session(connection);
    if (connection->receiving || connection->ended)
        return;
    if (nghttp2_session_send(session) == 0 &&
        (nghttp2_session_want_read(session) || nghttp2_session_want_write(session)))
        return;
    grpc_connection_cancel_calls(connection);
    conn_close_after_write(connection->conn);
}
