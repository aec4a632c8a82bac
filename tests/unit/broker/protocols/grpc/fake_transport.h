/*
 * fake_transport.h - stands in for common/grpc, so that a test makes calls without HTTP/2 and reads their responses.
 *
 * The connections are real ones on the loopback interface. They carry only a PROXY header with the client's address.
 */
#ifndef TESTS_UNIT_BROKER_GRPC_FAKE_TRANSPORT_H
#define TESTS_UNIT_BROKER_GRPC_FAKE_TRANSPORT_H

#include <arpa/inet.h>
#include <check.h>
#include <stdio.h>
#include <sys/queue.h>
#include <unistd.h>

#include "broker/protocols/grpc/core/arena.h"
#include "common/grpc/grpc_server.h"

#define RESPONSES_MAX   40
#define CONNECTIONS_MAX 16
#define SIGNED_DATE     "20240102T030405Z"
#define FIRST_CALL_ID   (UINT64_C(1) << 62)

/* A client, with the connection and the headers of its next call. */
struct sdk {
    struct conn *conn;
    const char *id, *language, *version, *authorization, *envoy_timeout;
    uint32_t timeout_ms; /* 0 stands for no deadline. */
};

struct grpc_call {
    struct sdk sdk;
    uint64_t id, deadline_ms;
    const char *path;
    void *data;
    bool is_open, is_stream;
    enum grpc_status status;
    struct str responses[RESPONSES_MAX];
    uint32_t count, taken;
    uint32_t room; /* A response beyond so many exceeds a memory limit. */
    size_t backlog;
    TAILQ_ENTRY(grpc_call) link;
};

static struct arena memory; /* It is released when the test ends. */

static struct grpc_server {
    struct loop *loop;
    struct grpc_server_options options;
    struct listener *listener;
    struct {
        int fd;
        struct conn *conn; /* It is NULL once the connection has ended. */
    } connections[CONNECTIONS_MAX];
    uint32_t connection_count;
    TAILQ_HEAD(, grpc_call) open, finished; /* A finished call awaits its on_close. */
    uint64_t calls, unsent_bytes;
    bool is_drained, is_port_taken;
} server;

/* Returns true if there was a finished call. */
static inline bool close_finished_calls(void)
{
    bool has_closed = false;
    for (struct grpc_call *call; (call = TAILQ_FIRST(&server.finished)); has_closed = true) {
        TAILQ_REMOVE(&server.finished, call, link);
        server.options.ops->on_close(call, call->status);
    }
    return has_closed;
}

static void on_conn_open(struct conn *conn)
{
    server.connections[server.connection_count].conn = conn;
}

static void on_conn_close(struct conn *conn, int why)
{
    (void)why;
    for (struct grpc_call *call = TAILQ_FIRST(&server.open), *next; call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->sdk.conn == conn)
            grpc_call_finish(call, GRPC_CANCELLED, NULL);
    }
    close_finished_calls();
    for (uint32_t i = 0; i < server.connection_count; i++) {
        if (server.connections[i].conn == conn) {
            server.connections[i].conn = NULL;
            server.options.ops->on_disconnect(server.options.user, conn_id(conn));
        }
    }
}

static void on_conn_bytes(struct conn *conn, const uint8_t *bytes, size_t len)
{
    (void)conn, (void)bytes, (void)len;
}

/* Returns a new connection whose peer has this IPv4 or IPv6 address. */
static inline struct conn *connect_from(const char *ip)
{
    ck_assert_uint_lt(server.connection_count, CONNECTIONS_MAX);
    struct sockaddr_in address = {.sin_family = AF_INET,
                                  .sin_port = htons(listener_port(server.listener)),
                                  .sin_addr.s_addr = htonl(INADDR_LOOPBACK)};
    int fd = server.connections[server.connection_count].fd = socket(AF_INET, SOCK_STREAM, 0);
    ENSURE(fd >= 0);
    ck_assert_int_eq(connect(fd, (struct sockaddr *)&address, sizeof address), 0);
    ck_assert_int_gt(dprintf(fd, "PROXY TCP%d %s %s 4321 8081\r\nP", strchr(ip, ':') ? 6 : 4, ip, ip), 0);
    while (!server.connections[server.connection_count].conn)
        loop_turn(server.loop, 0);
    return server.connections[server.connection_count++].conn;
}

/* Sends the headers of a call. */
static inline struct grpc_call *open_path(const struct sdk *sdk, const char *path)
{
    struct grpc_call *call = arena_new(&memory, 1, sizeof *call);
    call->sdk = *sdk;
    call->id = FIRST_CALL_ID + server.calls++;
    call->deadline_ms = sdk->timeout_ms ? loop_now_ms(server.loop) + sdk->timeout_ms : UINT64_MAX;
    call->path = arena_copy(&memory, str_of(path));
    call->is_open = true;
    call->is_stream = server.options.ops->is_stream(str_of(path));
    call->room = RESPONSES_MAX;
    TAILQ_INSERT_TAIL(&server.open, call, link);
    server.options.ops->on_call(call);
    return call;
}

/* ---- grpc_server.h ---- */

int grpc_server_open(struct loop *loop, const struct grpc_server_options *options, struct grpc_server **out,
                     struct err *err)
{
    static const struct conn_ops ops = {on_conn_bytes, on_conn_open, on_conn_close};
    const struct conn_limits limits = {.unframed = true,
                                       .out_max_bytes = 1 << 20,
                                       .conns_max = CONNECTIONS_MAX,
                                       .proxy_senders = "127.0.0.1"};
    if (server.is_port_taken)
        return err_set(err, ERR_LOCKED, "the port is in use");
    server = (struct grpc_server){.loop = loop, .options = *options};
    TAILQ_INIT(&server.open);
    TAILQ_INIT(&server.finished);
    *out = &server;
    return listener_open(loop, "127.0.0.1", 0, &ops, &limits, NULL, &server.listener, err);
}

void grpc_server_drain(struct grpc_server *s)
{
    ck_assert(!s->is_drained);
    s->is_drained = true;
}

void grpc_server_free(struct grpc_server *s)
{
    if (!s)
        return;
    for (uint32_t i = 0; i < s->connection_count; i++) {
        if (s->connections[i].conn)
            on_conn_close(s->connections[i].conn, 0);
        close(s->connections[i].fd);
    }
    listener_close(s->listener);
    s->listener = NULL;
}

struct grpc_stats grpc_server_stats(const struct grpc_server *s)
{
    struct grpc_stats stats = {.connections = listener_conns(s->listener), .unsent_bytes = s->unsent_bytes};
    for (const struct grpc_call *call = TAILQ_FIRST(&s->open); call; call = TAILQ_NEXT(call, link))
        stats.calls++;
    return stats;
}

struct str grpc_call_metadata(const struct grpc_call *call, const char *name)
{
    const char *const headers[][2] = {{"x-mq-client-id", call->sdk.id},
                                      {"x-mq-language", call->sdk.language},
                                      {"x-mq-client-version", call->sdk.version},
                                      {"authorization", call->sdk.authorization},
                                      {"x-mq-date-time", SIGNED_DATE},
                                      {"x-envoy-expected-rq-timeout-ms", call->sdk.envoy_timeout}};
    for (size_t i = 0; i < sizeof headers / sizeof *headers; i++)
        if (!strcmp(name, headers[i][0]) && headers[i][1])
            return str_of(headers[i][1]);
    return (struct str){0};
}

struct str grpc_call_path(const struct grpc_call *call)
{
    return str_of(call->path);
}

uint64_t grpc_call_deadline_ms(const struct grpc_call *call)
{
    return call->deadline_ms;
}

uint64_t grpc_call_id(const struct grpc_call *call)
{
    return call->id;
}

const struct conn *grpc_call_conn(const struct grpc_call *call)
{
    return call->sdk.conn;
}

void *grpc_call_user(const struct grpc_call *call)
{
    (void)call;
    return server.options.user;
}

void *grpc_call_data(const struct grpc_call *call)
{
    return call->data;
}

void grpc_call_set_data(struct grpc_call *call, void *data)
{
    call->data = data;
}

bool grpc_call_is_open(const struct grpc_call *call)
{
    return call->is_open;
}

static uint64_t queued_for_threads; /* The test sets it. */

uint64_t grpc_call_all_queued_bytes(const struct grpc_call *)
{
    return queued_for_threads;
}

size_t grpc_call_backlog(const struct grpc_call *call)
{
    return call->backlog;
}

void grpc_call_send(struct grpc_call *call, const void *message, size_t len)
{
    if (call->count == call->room)
        grpc_call_finish(call, GRPC_RESOURCE_EXHAUSTED, NULL);
    if (call->is_open)
        call->responses[call->count++] = (struct str){arena_copy(&memory, (struct str){message, len}), len};
}

void grpc_call_send_parts(struct grpc_call *call, grpc_encode_fn encode, const struct str *parts,
                          size_t count, size_t bytes)
{
    (void)bytes;
    struct buf *framed = encode(parts, count);
    for (struct rd left = rd_of(framed->data, framed->len); rd_left(&left) > 0;) {
        ENSURE(rd_u8(&left) == 0);
        struct str message = rd_str(&left, rd_be32(&left));
        grpc_call_send(call, message.p, message.len);
    }
    buf_unref(framed);
}

void grpc_call_finish(struct grpc_call *call, enum grpc_status status, const char *text)
{
    (void)text;
    if (!call->is_open)
        return;
    call->is_open = false;
    call->status = status;
    TAILQ_REMOVE(&server.open, call, link);
    TAILQ_INSERT_TAIL(&server.finished, call, link);
}

void grpc_call_respond(struct grpc_call *call, const void *message, size_t len)
{
    grpc_call_send(call, message, len);
    grpc_call_finish(call, GRPC_OK, NULL);
}

#endif
