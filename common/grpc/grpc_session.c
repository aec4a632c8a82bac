/*
 * grpc_session.c - what calls and their connection both need of the HTTP/2 session: access to it, and its output.
 */
#include <sys/param.h>

#include "common/grpc/grpc_internal.h"

/* A session is packed after one to two periods without use. Its period doubles if it is soon used again. */
#define PACK_AFTER_MIN_MS 100u
#define PACK_AFTER_MAX_MS 800u
#define GATHER_BYTES      1024u

/* ---- idle sessions ---- */

nghttp2_session *grpc_connection_session(struct grpc_connection *connection)
{
    if (connection->arena.packed) {
        grpc_arena_unpack(&connection->arena);
        bool is_soon = loop_now_ms(connection->worker->loop) < connection->packed_ms + PACK_AFTER_MAX_MS;
        connection->pack_after_ms =
            is_soon ? MIN(2 * connection->pack_after_ms, PACK_AFTER_MAX_MS) : PACK_AFTER_MIN_MS;
        timer_start(&connection->pack_timer, connection->pack_after_ms);
    }
    connection->recently_used = true;
    return connection->private_session;
}

static void on_pack_timer(void *arg)
{
    struct grpc_connection *connection = arg;
    if (connection->recently_used) {
        timer_start(&connection->pack_timer, connection->pack_after_ms);
    } else {
        grpc_arena_pack(&connection->arena);
        connection->packed_ms = loop_now_ms(connection->worker->loop);
    }
    connection->recently_used = false;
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

void grpc_connection_write_slice(struct grpc_connection *connection, struct buf *b, size_t offset, size_t len)
{
    write_gathered(connection);
    conn_write_slice(connection->conn, b, offset, len);
}

void grpc_connection_flush(struct grpc_connection *connection)
{
    nghttp2_session *session = grpc_connection_session(connection);
    if (connection->receiving || connection->ended || connection->flushed_bytes >= GRPC_FLUSH_MAX_BYTES)
        return;
    connection->flushed_bytes = 0;
    uint8_t bytes[GATHER_BYTES];
    connection->gathered = wr_of(bytes, sizeof bytes);
    int rc = nghttp2_session_send(session);
    write_gathered(connection);
    connection->gathered = (struct wr){0};
    if (connection->flushed_bytes >= GRPC_FLUSH_MAX_BYTES)
        timer_start(&connection->flush_timer, 0);
    if (rc == 0 && conn_is_open(connection->conn) &&
        (nghttp2_session_want_read(session) || nghttp2_session_want_write(session)))
        return;
    grpc_connection_cancel_calls(connection);
    conn_close_after_write(connection->conn);
}

static void on_flush_timer(void *arg)
{
    struct grpc_connection *connection = arg;
    connection->flushed_bytes = 0;
    grpc_connection_flush(connection);
}

void grpc_connection_init_timers(struct grpc_connection *connection)
{
    timer_init(&connection->flush_timer, connection->worker->loop, on_flush_timer, connection);
    timer_init(&connection->pack_timer, connection->worker->loop, on_pack_timer, connection);
    connection->pack_after_ms = PACK_AFTER_MIN_MS;
    timer_start(&connection->pack_timer, connection->pack_after_ms);
}
