/* grpc_transport.c - the functions of grpc_server.h that the broker calls; see grpc_transport.h. */
#include "tests/sim/world/grpc_transport.h"

#include <sys/queue.h>

#include "common/base/mem.h"
#include "common/grpc/grpc_server.h"
#include "common/protocol/remoting.h"
#include "tests/sim/replica/parts.h"
#include "tests/sim/world/process.h"
#include "tests/sim/world/sockets.h"
#include "tests/sim/world/stand_in.h"

#define RESPONSES_MAX_BYTES (1u << 20)

struct grpc_server {
    struct replica *replica;
    const struct grpc_ops *ops;
    void *user;
    LIST_HEAD(, grpc_call) calls;
    uint64_t last_id;
};

struct grpc_call {
    LIST_ENTRY(grpc_call) link;
    struct grpc_server *server;
    struct conn *conn;
    struct buf *frame;
    struct remoting_cmd request; /* It points into the frame. */
    struct bld responses;
    uint64_t id, deadline_ms;
    struct timer timer; /* It runs until the deadline; once the call is finished, until on_close. */
    bool is_open;
    enum grpc_status status;
    void *data;
};

static struct grpc_server *server_of(const struct conn *conn)
{
    return ((struct replica *)process_owner(conn_loop(conn)))->grpc_server;
}

/* ---- the end of a call ---- */

static void close_call(struct grpc_call *call)
{
    call->is_open = false;
    LIST_REMOVE(call, link);
    call->server->ops->on_close(call, call->status);
    timer_release(&call->timer);
    bld_drop(&call->responses);
    remoting_release(&call->request);
    buf_unref(call->frame);
    free(call);
}

STAND_IN(grpc_call_finish);
void __wrap_grpc_call_finish(struct grpc_call *call, enum grpc_status status, const char *text)
{
    if (!call->is_open)
        return;
    call->is_open = false;
    call->status = status;
    timer_start(&call->timer, 0);
    if (call->request.flag & REMOTING_FLAG_ONEWAY)
        return;
    struct remoting_out out;
    struct buf *frame;
    struct str body = buf_str(call->responses.b);
    remoting_response(&out, &call->request, (int32_t)status, str_of(text ? text : ""));
    int rc = remoting_encode(&out, body.p, body.len, &frame);
    ENSURE(rc == 0 && !call->responses.full);
    conn_write_buf(call->conn, frame);
}

static void on_timer(void *arg)
{
    struct grpc_call *call = arg;
    if (call->is_open)
        grpc_call_finish(call, GRPC_DEADLINE_EXCEEDED, "the deadline has passed");
    else
        close_call(call);
}

/* ---- connections ---- */

static void on_frame(struct conn *conn, const uint8_t *frame, size_t len)
{
    struct grpc_server *server = server_of(conn);
    struct grpc_call *call = mem_new(1, sizeof *call);
    *call = (struct grpc_call){.server = server,
                               .conn = conn,
                               .frame = buf_copy(frame, len),
                               .responses = bld_of(RESPONSES_MAX_BYTES),
                               .id = (UINT64_C(1) << 62) + ++server->last_id,
                               .deadline_ms = UINT64_MAX,
                               .is_open = true,
                               .status = GRPC_CANCELLED};
    struct err err;
    int rc = remoting_decode(call->frame->data, len, &call->request, &err);
    ENSURE(rc == 0);
    LIST_INSERT_HEAD(&server->calls, call, link);
    timer_init(&call->timer, server->replica->loop, on_timer, call);
    int64_t timeout_ms = remoting_i64_or(&call->request, GRPC_FIELD_TIMEOUT_MS, 0);
    if (timeout_ms > 0) {
        call->deadline_ms = replica_now_ms(server->replica) + (uint64_t)timeout_ms;
        timer_start(&call->timer, (uint32_t)timeout_ms);
    }
    server->ops->on_call(call);
    if (call->is_open)
        server->ops->on_message(call, (const uint8_t *)call->request.body.p, call->request.body.len);
}

static void on_close(struct conn *conn, int why)
{
    struct grpc_server *server = server_of(conn);
    (void)why;
    for (struct grpc_call *call = LIST_FIRST(&server->calls), *next; call; call = next) {
        next = LIST_NEXT(call, link);
        if (call->conn == conn)
            close_call(call);
    }
    server->ops->on_disconnect(server->user, conn_id(conn));
}

const struct conn_ops grpc_transport_ops = {.on_frame = on_frame, .on_close = on_close};

STAND_IN(grpc_server_open);
int __wrap_grpc_server_open(struct loop *loop, const struct grpc_server_options *options,
                            struct grpc_server **out, struct err *err)
{
    struct replica *r = process_owner(loop);
    (void)err;
    *out = r->grpc_server = mem_new(1, sizeof **out);
    **out = (struct grpc_server){.replica = r, .ops = options->ops, .user = options->user};
    return 0;
}

STAND_IN(grpc_server_free);
void __wrap_grpc_server_free(struct grpc_server *server)
{
    sockets_on_end(server->replica->w->sockets, server->replica);
    server->replica->grpc_server = NULL;
    free(server);
}

/* ---- an open call ---- */

STAND_IN(grpc_call_send);
void __wrap_grpc_call_send(struct grpc_call *call, const void *message, size_t len)
{
    uint8_t head[sizeof(uint32_t)];
    put_be32(head, (uint32_t)len);
    if (!call->is_open || call->request.flag & REMOTING_FLAG_ONEWAY)
        return;
    bld_bytes(&call->responses, head, sizeof head);
    bld_bytes(&call->responses, message, len);
}

STAND_IN(grpc_call_send_parts);
void __wrap_grpc_call_send_parts(struct grpc_call *call, grpc_encode_fn encode, const struct str *parts,
                                 size_t count, size_t bytes)
{
    (void)bytes;
    struct buf *framed = encode(parts, count);
    for (struct rd left = rd_of(framed->data, framed->len); rd_left(&left) > 0;) {
        ENSURE(rd_u8(&left) == 0);
        struct str message = rd_str(&left, rd_be32(&left));
        __wrap_grpc_call_send(call, message.p, message.len);
    }
    buf_unref(framed);
}

STAND_IN(grpc_call_respond);
void __wrap_grpc_call_respond(struct grpc_call *call, const void *message, size_t len)
{
    __wrap_grpc_call_send(call, message, len);
    __wrap_grpc_call_finish(call, GRPC_OK, NULL);
}

STAND_IN(grpc_call_backlog);
size_t __wrap_grpc_call_backlog(const struct grpc_call *call)
{
    (void)call;
    return 0;
}

STAND_IN(grpc_call_path);
struct str __wrap_grpc_call_path(const struct grpc_call *call)
{
    return remoting_str(&call->request, GRPC_FIELD_PATH);
}

STAND_IN(grpc_call_metadata);
struct str __wrap_grpc_call_metadata(const struct grpc_call *call, const char *name)
{
    return remoting_str(&call->request, name);
}

STAND_IN(grpc_call_deadline_ms);
uint64_t __wrap_grpc_call_deadline_ms(const struct grpc_call *call)
{
    return call->deadline_ms;
}

STAND_IN(grpc_call_id);
uint64_t __wrap_grpc_call_id(const struct grpc_call *call)
{
    return call->id;
}

STAND_IN(grpc_call_conn);
const struct conn *__wrap_grpc_call_conn(const struct grpc_call *call)
{
    return call->conn;
}

STAND_IN(grpc_call_user);
void *__wrap_grpc_call_user(const struct grpc_call *call)
{
    return call->server->user;
}

STAND_IN(grpc_call_data);
void *__wrap_grpc_call_data(const struct grpc_call *call)
{
    return call->data;
}

STAND_IN(grpc_call_set_data);
void __wrap_grpc_call_set_data(struct grpc_call *call, void *data)
{
    call->data = data;
}

STAND_IN(grpc_call_is_open);
bool __wrap_grpc_call_is_open(const struct grpc_call *call)
{
    return call->is_open;
}
