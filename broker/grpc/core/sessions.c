/*
 * sessions.c - keeps the sessions, and is their listener for the rest of the broker (client_handle.h).
 *
 * A session first ends: the hooks are told, and calls no longer find it. Then it closes: its handle becomes invalid. It
 * is freed with its last call, and the record of a connection with its last session.
 */
#include "broker/grpc/core/sessions.h"

#include "broker/clients/client_id.h"
#include "broker/config/settings.h"
#include "broker/front/front.h"
#include "broker/grpc/core/bridge.h"
#include "broker/grpc/core/session_table.h"
#include "broker/grpc/core/usage.h"
#include "broker/grpc/core/values.h"
#include "broker/service/admission.h"
#include "common/base/mem.h"

#define CONN_SESSIONS_MAX 1024u /* This limits the clients that share one connection. */
#define SESSIONS_PER_CONN 4u    /* All clients together are limited to this multiple of connectionsMax. */
#define LINGER_MS         1000u /* A session that has ended waits this long for its last responses. */
#define EXPIRY_CHECKS     4u    /* Idle sessions are looked for this often within channelExpiredTimeout. */

/* ---- the end of a session ---- */

static void end_session(struct session *session)
{
    if (session->ended)
        return;
    session->ended = true;
    if (session->gateway->hooks.on_session_end)
        session->gateway->hooks.on_session_end(session);
}

static void end_stream(const struct session *session, enum grpc_status status, const char *why)
{
    if (session->telemetry && session->telemetry->stream)
        grpc_call_finish(session->telemetry->stream, status, why);
}

static void close_session(struct session *session)
{
    struct sessions *sessions = session->gateway->sessions;
    end_session(session);
    if (session->close_ms != 0)
        TAILQ_REMOVE(&sessions->closing, session, closing_link);
    HASH_DEL(sessions->open, session);
    session->closed = true;
    bridge_abort(session);
    front_on_conn_closed(session->gateway->front, session->handle.id);
    usage_free_if_unused(session);
}

static void close_later(struct session *session)
{
    struct sessions *sessions = session->gateway->sessions;
    if (session->closed || session->close_ms != 0)
        return;
    session->close_ms = loop_now_ms(session->gateway->front->loop) + LINGER_MS;
    if (TAILQ_EMPTY(&sessions->closing))
        timer_start(&sessions->linger, LINGER_MS);
    TAILQ_INSERT_TAIL(&sessions->closing, session, closing_link);
}

static struct session *first_open(const struct session_conn *conn, const struct session *except)
{
    struct session *session;
    LIST_FOREACH(session, &conn->sessions, link)
        if (!session->closed && session != except)
            return session;
    return NULL;
}

/* Access control has given up on the client. Its connection stays only if other clients use it. */
static void evict(const struct session *session)
{
    end_stream(session, GRPC_UNAUTHENTICATED,
               "the client has sent no valid signature, or exceeds a connection quota");
    struct conn *conn = conn_by_id(session->gateway->front->loop, session->conn->id);
    if (conn && !first_open(session->conn, session))
        conn_close_after_write(conn);
}

static void on_linger(void *arg)
{
    struct sessions *sessions = arg;
    uint64_t now_ms = loop_now_ms(sessions->gateway->front->loop);
    for (struct session *session = TAILQ_FIRST(&sessions->closing), *next; session; session = next) {
        if (session->close_ms > now_ms) {
            timer_start(&sessions->linger, (uint32_t)(session->close_ms - now_ms));
            return;
        }
        next = TAILQ_NEXT(session, closing_link);
        if (session->evicted)
            evict(session);
        close_session(session);
    }
}

static void on_expiry(void *arg)
{
    struct sessions *sessions = arg;
    const struct front *front = sessions->gateway->front;
    uint64_t idle_ms = (uint64_t)front->settings->channel_expired_ms, now_ms = loop_now_ms(front->loop);
    for (struct session *session = sessions->open; session; session = session->hh.next) {
        if (session->calls == 0 && session->seen_ms + idle_ms <= now_ms) {
            end_session(session);
            close_later(session);
        }
    }
    timer_start(&sessions->expiry, (uint32_t)(idle_ms / EXPIRY_CHECKS));
}

void session_terminate(struct session *session)
{
    session->terminated = true;
    end_session(session);
    close_later(session);
}

static struct session_conn *find_conn(const struct sessions *sessions, uint64_t id)
{
    struct session_conn *conn;
    HASH_FIND(hh, sessions->conns, &id, sizeof id, conn);
    return conn;
}

void sessions_on_disconnect(struct sessions *sessions, uint64_t conn_id)
{
    for (;;) {
        const struct session_conn *conn = find_conn(sessions, conn_id); /* It goes with its last session. */
        struct session *session = conn ? first_open(conn, NULL) : NULL;
        if (!session)
            return;
        close_session(session);
    }
}

void sessions_end_streams(struct sessions *sessions)
{
    for (const struct session *session = sessions->open; session; session = session->hh.next)
        end_stream(session, GRPC_UNAVAILABLE, "this broker is shutting down");
}

/* ---- client_ops ---- */

static void *find_session(void *listener, uint64_t id)
{
    const struct sessions *sessions = listener;
    struct session *session;
    HASH_FIND(hh, sessions->open, &id, sizeof id, session);
    return session;
}

static void notify_session(void *session, struct buf *frame)
{
    bridge_notify(session, frame);
}

static size_t session_backlog(void *client)
{
    const struct session *session = client;
    if (session->telemetry && session->telemetry->stream)
        return grpc_call_backlog(session->telemetry->stream);
    const struct conn *conn = conn_by_id(session->gateway->front->loop, session->conn->id);
    return conn ? conn_waiting_bytes(conn) : 0;
}

static void pause_session(void *client, bool paused)
{
    struct session *session = client;
    session->paused = paused;
    if (!paused)
        bridge_resume(session);
}

static void evict_later(void *client)
{
    struct session *session = client;
    session->evicted = true;
    close_later(session);
}

static const char *session_tls_names(void *client)
{
    const struct session *session = client;
    const struct conn *conn = conn_by_id(session->gateway->front->loop, session->conn->id);
    return conn && conn_is_tls(conn) ? conn_peer_names(conn) : NULL;
}

static const struct client_ops session_ops = {find_session,  notify_session, session_backlog,
                                              pause_session, evict_later,    session_tls_names};

/* ---- calls ---- */

/* The numbers are those of RocketMQ's LanguageCode. Node's SDK calls itself HTTP. */
static int32_t language_of(struct str name)
{
    static const struct {
        const char *name;
        int32_t number;
    } languages[] = {{"JAVA", LANG_JAVA}, {"CPP", LANG_CPP},         {"DOTNET", 2},
                     {"PYTHON", 3},       {"GO", LANG_GO},           {"PHP", 10},
                     {"RUST", 12},        {"HTTP", SESSION_NODE_JS}, {"NODE_JS", SESSION_NODE_JS}};
    for (size_t i = 0; i < sizeof languages / sizeof languages[0]; i++)
        if (str_is(name, languages[i].name))
            return languages[i].number;
    return LANG_OTHER;
}

static struct session *open_session(struct sessions *sessions, struct session_conn *conn,
                                    struct grpc_call *stream, struct str client_id)
{
    if (!conn) {
        conn = mem_new(1, sizeof *conn);
        conn->id = conn_id(grpc_call_conn(stream));
        HASH_ADD(hh, sessions->conns, id, sizeof conn->id, conn);
    }
    struct session *session = mem_new(1, sizeof *session);
    session->gateway = sessions->gateway;
    session->handle = (struct client_handle){&session_ops, sessions, grpc_call_id(stream)};
    session->peer = *conn_peer_address(grpc_call_conn(stream));
    session->client_id = mem_copy(client_id.p, client_id.len);
    session->language = language_of(grpc_call_metadata(stream, "x-mq-language"));
    (void)str_copy(grpc_call_metadata(stream, "x-mq-client-version"), session->version,
                   sizeof session->version);
    session->conn = conn;
    LIST_INSERT_HEAD(&conn->sessions, session, link);
    conn->session_count++;
    HASH_ADD(hh, sessions->open, handle.id, sizeof session->handle.id, session);
    admission_on_open(sessions->gateway->front->admission, session->handle, &session->peer);
    return session;
}

static struct session *find_client(const struct session_conn *conn, struct str client_id)
{
    struct session *session;
    LIST_FOREACH(session, &conn->sessions, link)
        if (!session->ended && str_is(client_id, session->client_id))
            return session;
    return NULL;
}

static int check_clients(const struct sessions *sessions, const struct session_conn *conn, struct err *err)
{
    if (conn && conn->session_count >= CONN_SESSIONS_MAX)
        return err_set(err, ERR_BUSY, "at most %u clients may share a connection", CONN_SESSIONS_MAX);
    if (sessions_count(sessions) >=
        SESSIONS_PER_CONN * (uint64_t)sessions->gateway->front->settings->conns_max)
        return err_set(err, ERR_BUSY, "this broker has %u times connectionsMax clients", SESSIONS_PER_CONN);
    return 0;
}

/* Returns the session of a new call, and counts that call. Returns NULL, and names the limit, if there is no room. */
static struct session *acquire(struct sessions *sessions, struct grpc_call *stream, struct str client_id,
                               size_t bytes, struct err *err)
{
    struct session_conn *conn = find_conn(sessions, conn_id(grpc_call_conn(stream)));
    struct session *session = conn ? find_client(conn, client_id) : NULL;
    if (usage_check(sessions, conn, bytes, err) != 0 || (!session && check_clients(sessions, conn, err) != 0))
        return NULL;
    if (!session)
        session = open_session(sessions, conn, stream, client_id);
    usage_add(session, bytes);
    return session;
}

struct call *sessions_open_call(struct gateway *gateway, struct grpc_call *stream, size_t request_bytes)
{
    struct err err;
    struct str client_id = grpc_call_metadata(stream, "x-mq-client-id");
    if (client_id.len == 0 || client_id.len > CLIENT_ID_MAX || !values_is_utf8(client_id)) {
        (void)err_set(&err, ERR_INVALID, "the header x-mq-client-id must have 1 to %d bytes of UTF-8",
                      CLIENT_ID_MAX);
        call_refuse_stream(gateway, stream, MQ__CODE__CLIENT_ID_REQUIRED, err.text);
        return NULL;
    }
    struct session *session = acquire(gateway->sessions, stream, client_id, request_bytes, &err);
    if (!session) {
        call_refuse_stream(gateway, stream, MQ__CODE__TOO_MANY_REQUESTS, err.text);
        return NULL;
    }
    return call_new(session, stream, request_bytes);
}

bool session_push(struct session *session, const Mq__TelemetryCommand *command)
{
    return session->telemetry && call_write(session->telemetry, &command->base);
}

uint32_t sessions_count(const struct sessions *sessions)
{
    return HASH_COUNT(sessions->open);
}

struct sessions *sessions_new(struct gateway *gateway)
{
    struct sessions *sessions = mem_new(1, sizeof *sessions);
    sessions->gateway = gateway;
    TAILQ_INIT(&sessions->closing);
    timer_init(&sessions->linger, gateway->front->loop, on_linger, sessions);
    timer_init(&sessions->expiry, gateway->front->loop, on_expiry, sessions);
    timer_start(&sessions->expiry, 0);
    return sessions;
}

void sessions_free(struct sessions *sessions)
{
    ENSURE(!sessions->open);
    timer_release(&sessions->linger);
    timer_release(&sessions->expiry);
    free(sessions);
}
