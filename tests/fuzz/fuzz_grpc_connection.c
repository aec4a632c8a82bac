/*
 * fuzz_grpc_connection.c - a gRPC connection without a socket, fed arbitrary HTTP/2 frames behind a good preface.
 *
 * The first byte sets the size of the chunks. Each call must be closed exactly once, get no message after it is
 * finished, and give back all of its memory. The last letter of a path selects what the service does.
 */
#include "common/base/log.h"
#include "common/grpc/grpc_internal.h"
#include "common/net/conn_internal.h"

static uint32_t open_calls;

static bool path_ends_with(const struct grpc_call *call, char letter)
{
    struct str path = grpc_call_path(call);
    return path.len > 0 && path.p[path.len - 1] == letter;
}

static bool is_stream(struct str path)
{
    return path.len > 0 && path.p[path.len - 1] == 's';
}

static void on_call(struct grpc_call *call)
{
    open_calls++;
    if (path_ends_with(call, 'x'))
        grpc_call_finish(call, GRPC_UNIMPLEMENTED, grpc_call_path(call).p);
}

static void on_message(struct grpc_call *call, const uint8_t *message, size_t len)
{
    static const uint8_t large[40000];
    ENSURE(grpc_call_is_open(call));
    grpc_call_send(call, message, len);
    if (len == 1)
        grpc_call_send(call, large, sizeof large);
    if (path_ends_with(call, 'u'))
        grpc_call_finish(call, GRPC_OK, NULL);
}

static void on_half_close(struct grpc_call *call)
{
    grpc_call_finish(call, GRPC_OK, NULL);
}

static void on_close(struct grpc_call *call, enum grpc_status status)
{
    (void)status;
    ENSURE(open_calls > 0 && !grpc_call_is_open(call));
    open_calls--;
}

static void drop_output(struct conn *conn)
{
    outq_release(&conn->out);
}

static void do_nothing(struct conn *conn)
{
    (void)conn;
}

int LLVMFuzzerTestOneInput(const uint8_t *data, size_t size)
{
    static const struct grpc_ops ops = {on_call, on_message, on_half_close, on_close, NULL, is_stream};
    static const struct stand_in_ops no_socket = {drop_output, NULL,       do_nothing,
                                                  do_nothing,  do_nothing, do_nothing};
    static const char preface[] = NGHTTP2_CLIENT_MAGIC "\0\0\0\4\0\0\0\0\0";
    if (size == 0)
        return 0;
    log_set_level(LOG_LEVEL_ERROR);
    struct loop *loop = loop_new();
    struct grpc_limits limits = {.calls_max = 8, .message_max_bytes = 1000, .connection_max_bytes = 100000};
    struct grpc_server *server =
        grpc_server_new(loop, &(struct grpc_server_options){.ops = &ops, .limits = limits});
    struct conn_limits conn_limits = {.unframed = true, .out_max_bytes = limits.connection_max_bytes};
    struct conn *conn = conn_new(net_of(loop), &grpc_connection_ops, &conn_limits, server);
    struct stand_in_base stand_in = {.ops = &no_socket};
    conn->stand_in = &stand_in;
    conn->state = CONN_OPEN;
    uint64_t id = conn_id(conn);
    grpc_connection_ops.on_open(conn);
    grpc_connection_ops.on_frame(conn, (const uint8_t *)preface, sizeof preface - 1);
    size_t chunk_bytes = 1 + 4 * (size_t)data[0];
    for (size_t at = 1; at < size && conn_by_id(loop, id); at += chunk_bytes) {
        grpc_connection_ops.on_frame(conn, data + at, size - at < chunk_bytes ? size - at : chunk_bytes);
        loop_turn(loop, 0);
    }
    if (conn_by_id(loop, id))
        conn_close(conn);
    loop_turn(loop, 0);
    ENSURE(server->connection_count == 0 && server->held_bytes == 0 && open_calls == 0);
    grpc_server_free(server);
    loop_free(loop);
    return 0;
}
