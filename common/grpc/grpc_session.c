/*
 * grpc_session.c - what calls and their connection both need of the HTTP/2 session: access to it, and its output.
 */
#include "common/grpc/grpc_internal.h"

#define PACK_AFTER_MS 100u /* A session is packed after one to two such periods without use. */
#define GATHER_BYTES  1024u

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
    timer_init(&connection->pack_timer, connection->worker->loop, on_pack_timer, connection);
    timer_start(&connection->pack_timer, PACK_AFTER_MS);
}

/* ---- output ---- */

static void write_gathered(struct grpc_connection *connection)
{
    uint8_t *begin = connection->gathered.end - GATHER_BYTES;
    if (connection->gathered.p > begin)
        conn_write(connection->conn, begin, (size_t)(connection->gathered.p - begin));
    connection->gathered.p = begin;
}

void grpc_connection_write(struct grpc_connection *connection, const void *bytes, size_t len)
{
    struct wr *gathered = &connection->gathered;
    if (len <= (size_t)(gathered->end - gathered->p)) {
        gathered->p = copy_to(gathered->p, (struct str){bytes, len});
        return;
    }
    write_gathered(connection);
    conn_write(connection->conn, bytes, len);
}

void grpc_connection_flush(struct grpc_connection *connection)
{
    nghttp2_session *session = grpc_connection_session(connection);
    if (connection->receiving || connection->ended)
        return;
    uint8_t bytes[GATHER_BYTES];
    connection->gathered = wr_of(bytes, sizeof bytes);
    int rc = nghttp2_session_send(session);
    write_gathered(connection);
    connection->gathered = (struct wr){0};
    if (rc == 0 && conn_is_open(connection->conn) &&
        (nghttp2_session_want_read(session) || nghttp2_session_want_write(session)))
        return;
    grpc_connection_cancel_calls(connection);
    conn_close_after_write(connection->conn);
}
