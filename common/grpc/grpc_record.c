/*
 * grpc_record.c - the records of calls and connections: their life, metadata and memory, and what a handler does with a
 * call. None of this depends on whether the connection speaks HTTP/2 or is a proxy.
 */
#include <sys/param.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/grpc/grpc_internal.h"

#define CALL_OVERHEAD_BYTES \
    2048u /* Each call is charged this much for its structures, here and in nghttp2. */
#define CALL_RECORD_BYTES  (sizeof(struct grpc_call) + GRPC_METADATA_USUAL_BYTES)
#define FIELD_HEAD_BYTES   4u
#define HEADER_EXTRA_BYTES 2u /* The limit counts so much for a header besides its name and value. */

/* ---- memory ---- */

static size_t waiting_output(const struct grpc_call *call)
{
    return call->connection->transport->is_proxy ? call->backlog_bytes : call->output.bytes;
}

/* Proxies are left out of the server's total: the thread's call holds the memory. */
static void set_held_bytes(struct grpc_call *call, size_t bytes)
{
    struct grpc_connection *connection = call->connection;
    uint64_t change = (uint64_t)bytes - call->held_bytes;
    call->held_bytes = bytes;
    connection->held_bytes += change;
    if (!connection->transport->is_proxy)
        atomic_fetch_add_explicit(&connection->server->held_bytes, change, memory_order_relaxed);
}

void grpc_call_update_held_bytes(struct grpc_call *call)
{
    set_held_bytes(call, CALL_OVERHEAD_BYTES + call->metadata_len + call->reader.cap + waiting_output(call));
}

void grpc_call_set_queued_bytes(struct grpc_call *call, size_t bytes)
{
    uint64_t change = (uint64_t)bytes - call->queued_bytes;
    if (change == 0)
        return;
    call->queued_bytes = bytes;
    call->connection->queued_bytes += change;
    call->connection->server->queued_bytes += change;
    atomic_fetch_add_explicit(&call->connection->server->held_bytes, change, memory_order_relaxed);
}

uint64_t grpc_call_all_queued_bytes(const struct grpc_call *call)
{
    return call->connection->server->queued_bytes;
}

/* conn_waiting_bytes already includes queued_bytes. */
bool grpc_connection_has_room(const struct grpc_connection *connection, size_t more_bytes)
{
    const struct grpc_server *server = connection->server;
    uint64_t bytes = connection->held_bytes + more_bytes;
    if (bytes + conn_waiting_bytes(connection->conn) > server->limits.connection_max_bytes)
        return false;
    return server->held_bytes + more_bytes <= server->limits.all_max_bytes ||
           (bytes + connection->queued_bytes) * server->connection_count <= server->limits.all_max_bytes;
}

void grpc_call_fail_for_memory(struct grpc_call *call)
{
    const struct grpc_connection *connection = call->connection;
    LOG_WARN_EVERY(GRPC_LOG_EVERY_MS, "gRPC call refused: a memory limit is reached",
                   "peer=%s connection_bytes=%llu unsent_bytes=%zu all_bytes=%llu",
                   conn_peer(connection->conn), (unsigned long long)connection->held_bytes,
                   conn_waiting_bytes(connection->conn), (unsigned long long)connection->server->held_bytes);
    connection->transport->finish(
        call, GRPC_RESOURCE_EXHAUSTED,
        "this connection's unfinished requests and unread responses exceed its memory limit", true);
}

/* ---- the start of a call ---- */

struct grpc_call *grpc_call_new(struct grpc_connection *connection, int32_t stream_id)
{
    struct grpc_call *call = pool_take(&connection->worker->call_records, CALL_RECORD_BYTES);
    *call = (struct grpc_call){.connection = connection,
                               .stream_id = stream_id,
                               .metadata = call->usual_metadata,
                               .metadata_cap = GRPC_METADATA_USUAL_BYTES,
                               .deadline_ms = UINT64_MAX};
    TAILQ_INSERT_TAIL(&connection->calls, call, link);
    return call;
}

static void grow_metadata(struct grpc_call *call, size_t len)
{
    call->metadata_cap = (uint32_t)(len + len / 4);
    if (call->metadata != call->usual_metadata)
        call->metadata = mem_resize(call->metadata, call->metadata_cap, 1);
    else
        call->metadata = memcpy(mem_resize(NULL, call->metadata_cap, 1), call->metadata, call->metadata_len);
}

static uint8_t *metadata_room(struct grpc_call *call, size_t len)
{
    if (call->metadata_len + len > call->metadata_cap)
        grow_metadata(call, call->metadata_len + len);
    call->metadata_len += (uint32_t)len;
    return call->metadata + call->metadata_len - len;
}

void grpc_call_add_metadata(struct grpc_call *call, struct str name, struct str value)
{
    size_t header_bytes = call->header_bytes + name.len + value.len + HEADER_EXTRA_BYTES;
    call->header_bytes = (uint32_t)MIN(header_bytes, GRPC_METADATA_MAX_BYTES + 1);
    if (header_bytes > GRPC_METADATA_MAX_BYTES)
        return;
    uint8_t *field = metadata_room(call, FIELD_HEAD_BYTES + name.len + value.len + 1);
    put_le32(field, (uint32_t)(name.len | value.len << 16));
    *copy_to(copy_to(field + FIELD_HEAD_BYTES, name), value) = 0;
}

void grpc_call_copy_metadata(struct grpc_call *call, struct str metadata)
{
    copy_to(metadata_room(call, metadata.len), metadata);
}

void grpc_call_announce(struct grpc_call *call, uint64_t id)
{
    struct grpc_worker *worker = call->connection->worker;
    call->id = id;
    worker->call_count++;
    worker->ops->on_call(call);
}

/* ---- the end of a call ---- */

void grpc_call_close(struct grpc_call *call)
{
    struct grpc_connection *connection = call->connection;
    struct grpc_worker *worker = connection->worker;
    call->state = GRPC_CALL_CLOSED;
    if (!call->trailers_sent)
        call->status = GRPC_CANCELLED;
    if (connection->transport->is_proxy) {
        ENSURE(connection->server->proxies); /* Each open proxy is in the table. */
        HASH_DEL(connection->server->proxies, call);
    }
    TAILQ_REMOVE(&connection->calls, call, link);
    if (TAILQ_EMPTY(&worker->closed_calls))
        timer_start(&worker->report_timer, 0);
    TAILQ_INSERT_TAIL(&worker->closed_calls, call, link);
}

static void free_call(struct grpc_call *call)
{
    set_held_bytes(call, 0);
    grpc_call_set_queued_bytes(call, 0);
    if (call->metadata != call->usual_metadata)
        free(call->metadata);
    if (call->reader.message)
        grpc_reader_reset(&call->reader);
    if (call->output.parts)
        outq_release(&call->output);
    free(call->status_text);
    pool_give(&call->connection->worker->call_records, call, CALL_RECORD_BYTES);
}

/* Runs on_close for each closed call, and frees it. A call that an on_close closes waits for the timer's next run. */
static void report_closed_calls(void *arg)
{
    struct grpc_worker *worker = arg;
    struct grpc_call_list calls = TAILQ_HEAD_INITIALIZER(calls);
    TAILQ_CONCAT(&calls, &worker->closed_calls, link);
    /* NOLINTNEXTLINE(clang-analyzer-core.StackAddressEscape): each call is freed, so nothing follows its link. */
    for (struct grpc_call *call = TAILQ_FIRST(&calls), *next; call; call = next) {
        next = TAILQ_NEXT(call, link);
        if (call->id != 0) {
            worker->call_count--;
            worker->ops->on_close(call, call->status);
        }
        free_call(call);
    }
}

/* ---- connections and their owners ---- */

void grpc_worker_init(struct grpc_worker *worker, struct loop *loop, const struct grpc_ops *ops)
{
    *worker = (struct grpc_worker){.loop = loop, .ops = ops};
    TAILQ_INIT(&worker->closed_calls);
    timer_init(&worker->report_timer, loop, report_closed_calls, worker);
}

void grpc_worker_release(struct grpc_worker *worker)
{
    timer_release(&worker->report_timer);
    pool_release(&worker->call_records);
    grpc_spares_release(&worker->spares);
}

void grpc_server_unref(struct grpc_server *server)
{
    if (atomic_fetch_sub(&server->references, 1) == 1)
        free(server);
}

struct grpc_connection *grpc_connection_new(struct conn *conn, struct grpc_worker *worker,
                                            const struct grpc_transport *transport)
{
    struct grpc_connection *connection = mem_new(1, sizeof *connection);
    connection->server = conn_user(conn);
    connection->worker = worker;
    connection->transport = transport;
    connection->conn = conn;
    TAILQ_INIT(&connection->calls);
    LIST_INSERT_HEAD(&worker->connections, connection, link);
    if (worker == &connection->server->worker)
        connection->server->connection_count++;
    conn_set_data(conn, connection);
    return connection;
}

void grpc_connection_cancel_calls(struct grpc_connection *connection)
{
    connection->ended = true;
    while (!TAILQ_EMPTY(&connection->calls))
        grpc_call_close(TAILQ_FIRST(&connection->calls));
}

void grpc_connection_close(struct grpc_connection *connection)
{
    struct grpc_server *server = connection->server;
    struct grpc_worker *worker = connection->worker;
    grpc_connection_cancel_calls(connection);
    report_closed_calls(worker);
    LIST_REMOVE(connection, link);
    if (worker == &server->worker)
        server->connection_count--;
    conn_set_data(connection->conn, NULL);
    if (worker->ops->on_disconnect)
        worker->ops->on_disconnect(server->user, conn_id(connection->conn));
}

/* ---- for the handler ---- */

static struct buf *frame_message(const struct str *message, size_t count)
{
    (void)count;
    struct buf *framed = buf_new(GRPC_PREFIX_BYTES + message->len);
    framed->len = framed->cap;
    grpc_put_prefix(framed->data, (uint32_t)message->len);
    copy_to(framed->data + GRPC_PREFIX_BYTES, *message);
    return framed;
}

static void send_within_limits(struct grpc_call *call, const struct grpc_messages *messages)
{
    if (!grpc_call_is_open(call))
        return;
    if (grpc_connection_has_room(call->connection, messages->bytes))
        call->connection->transport->send(call, messages);
    else
        grpc_call_fail_for_memory(call);
}

static void send_message(struct grpc_call *call, struct str message, bool is_last)
{
    send_within_limits(
        call, &(struct grpc_messages){frame_message, &message, 1, GRPC_PREFIX_BYTES + message.len, is_last});
}

void grpc_call_send(struct grpc_call *call, const void *message, size_t len)
{
    send_message(call, (struct str){message, len}, false);
}

void grpc_call_send_parts(struct grpc_call *call, grpc_encode_fn encode, const struct str *parts,
                          size_t count, size_t bytes)
{
    ENSURE(count <= GRPC_PARTS_MAX);
    send_within_limits(call, &(struct grpc_messages){encode, parts, count, bytes, false});
}

void grpc_call_respond(struct grpc_call *call, const void *message, size_t len)
{
    send_message(call, (struct str){message, len}, true);
}

void grpc_call_finish(struct grpc_call *call, enum grpc_status status, const char *text)
{
    if (grpc_call_is_open(call))
        call->connection->transport->finish(call, status, text, false);
}

struct str grpc_call_metadata(const struct grpc_call *call, const char *name)
{
    struct str all = {(const char *)call->metadata, call->metadata_len}, wanted = str_of(name);
    for (const char *field = all.p; field < all.p + all.len;) {
        struct str key = {field + FIELD_HEAD_BYTES, get_le16(field)};
        struct str value = {key.p + key.len, get_le16(field + 2)};
        if (str_eq(key, wanted))
            return value;
        field = value.p + value.len + 1;
    }
    return (struct str){0};
}

struct str grpc_call_path(const struct grpc_call *call)
{
    return call->path;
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
    return call->connection->conn;
}

void *grpc_call_user(const struct grpc_call *call)
{
    return call->connection->server->user;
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
    return call->state == GRPC_CALL_OPEN;
}

size_t grpc_call_backlog(const struct grpc_call *call)
{
    return waiting_output(call);
}
