/*
 * conn_open.c - how a connection comes to be open: accepted, called, or handed over by another loop; with TLS, after a
 * handshake. Its socket's events arrive here, and go on to conn_io.c once it is open.
 */
#include <errno.h>
#include <netinet/tcp.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/net/conn_from.h"
#include "common/net/conn_internal.h"
#include "common/net/conn_proxy.h"
#include "common/net/conn_tls.h"
#include "common/net/protected_mode.h"
#include "common/runtime/descriptors.h"
#include "common/runtime/loop_internal.h"
#include "common/tls/tls.h"

#define SMALL_BUDGET_BYTES      (128u << 20) /* Below this all_max_bytes, socket buffers have a fixed size. */
#define SMALL_SOCKET_BYTES      (192 << 10)  /* Linux doubles it for its own overhead. */
#define CONN_CONNECT_MS_DEFAULT 3000u

static void on_writable(evutil_socket_t fd, short what, void *arg);
static void shake(struct conn *conn);

static void on_readable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct conn *conn = arg;
    loop_woke(conn->net->loop);
    if (conn->state == CONN_HANDSHAKING) {
        shake(conn);
        if (conn->state != CONN_OPEN || conn->draining || !conn_tls_has_input(conn))
            return;
    }
    conn_priority_read(conn);
}

static void assign_events(struct conn *conn)
{
    struct event_base *base = loop_base(conn->net->loop);
    ENSURE(event_assign(&conn->ev_read, base, conn->fd, EV_READ | EV_PERSIST, on_readable, conn) == 0);
    ENSURE(event_assign(&conn->ev_write, base, conn->fd, EV_WRITE | EV_PERSIST, on_writable, conn) == 0);
}

void conn_socket_options(int fd)
{
    int one = 1;
    /* Nothing to do when this fails: the socket is dead then, and the first read will say so. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
}

void conn_reset_on_close(int fd)
{
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
}

/* Linux grows the buffers of a busy socket to megabytes, and charges them to our cgroup. With a small budget, a few
 * dozen clients would hold more there than here. A fixed size costs throughput on links with a long delay. */
static void limit_socket_buffers(const struct conn *conn)
{
    if (conn->limits.all_max_bytes == 0 || conn->limits.all_max_bytes >= SMALL_BUDGET_BYTES)
        return;
    int bytes = SMALL_SOCKET_BYTES;
    (void)setsockopt(conn->fd, SOL_SOCKET, SO_RCVBUF, &bytes, sizeof bytes);
    (void)setsockopt(conn->fd, SOL_SOCKET, SO_SNDBUF, &bytes, sizeof bytes);
}

static void bind_socket(struct conn *conn, int fd)
{
    conn->fd = fd;
    conn_socket_options(fd);
    limit_socket_buffers(conn);
    assign_events(conn);
}

/* ---- opening ---- */

/* Frames may flow. */
static void open_now(struct conn *conn)
{
    conn->state = CONN_OPEN;
    conn->last_read_ms = conn->last_write_ms = loop_now_ms(conn->net->loop);
    if (!conn->paused && !conn->draining)
        ENSURE(event_add(&conn->ev_read, NULL) == 0);
    else
        event_del(&conn->ev_read);
    if (conn->draining || conn->limits.idle_ms > 0 || event_pending(&conn->ev_timer, EV_TIMEOUT, NULL))
        conn_arm_deadline(conn);
    if (!conn->draining) {
        conn_handshake_over(conn);
        conn->unreported = false;
        if (conn->listener && conn->limits.threads && net_threads_base(conn->limits.threads)->take(conn))
            return;
    }
    if (conn->ops->on_open && !conn->draining)
        conn->ops->on_open(conn);
    if (conn->state != CONN_OPEN)
        return;
    if (conn_waiting_bytes(conn) > 0)
        conn_queued(conn);
    else if (conn->draining)
        conn_write_out(conn);
}

/* Returns true if the handshake can go on. */
static bool pass_proxy_header(struct conn *conn)
{
    int rc = conn_proxy_read(conn);
    if (rc != 0 && rc != ERR_AGAIN) {
        conn_end(conn, rc);
        return false;
    }
    if (rc == 0)
        ENSURE(event_add(&conn->ev_read, NULL) == 0);
    if (rc != 0 || conn->limits.tls)
        conn_arm_deadline(conn);
    return rc == 0;
}

static void shake(struct conn *conn)
{
    if (conn->awaits_proxy_header && !pass_proxy_header(conn))
        return;
    int rc = conn->limits.tls ? conn_tls_shake(conn) : 0;
    if (rc == ERR_NO_PERMISSION) /* it opens only to be told so */
        conn_close_after_write(conn);
    if (rc == 0 || rc == ERR_NO_PERMISSION) {
        open_now(conn);
    } else if (rc != ERR_AGAIN) {
        conn_end(conn, rc);
    } else if (conn->stream) {
        conn_arm_deadline(conn);
        conn_write_out(conn);
    }
}

/* The socket is connected. */
static void connected(struct conn *conn)
{
    if (!conn->limits.tls && !conn->awaits_proxy_header) {
        open_now(conn);
        return;
    }
    conn->state = CONN_HANDSHAKING;
    conn->unreported = !conn->stream;
    conn->accepted_ms = conn->born_ms = loop_now_ms(conn->net->loop);
    if (conn->unreported) {
        TAILQ_INSERT_TAIL(&conn->listener->unreported, conn, unreported_link);
        conn->listener->unreported_count++;
    }
    conn_arm_deadline(conn);
    ENSURE(event_add(&conn->ev_read, NULL) == 0);
    if (conn->stream) /* the client speaks first */
        shake(conn);
}

bool conn_accepted(struct listener *l, int fd, const union addr *peer)
{
    if (!net_has_free_slot(l->net)) {
        close(fd);
        return false;
    }
    struct conn *conn = conn_new(l->net, l->ops, &l->limits, l->user);
    conn->listener = l;
    l->conns++;
    bind_socket(conn, fd);
    conn_set_peer(conn, peer);
    conn->socket_peer = *peer;
    if (getsockname(fd, &conn->socket_local.any, &(socklen_t){sizeof conn->socket_local}) == 0)
        addr_unmap(&conn->socket_local);
    /* A refused connection never reaches the listener's callbacks. HTTP and gRPC, which are unframed, refuse it
     * themselves. */
    if (!l->limits.unframed && protected_mode_refuses(peer)) {
        conn->ops = &protected_mode_ops;
        conn->limits.threads = NULL;
    }
    conn->awaits_proxy_header = source_list_has(&l->proxy_senders, peer);
    connected(conn);
    return true;
}

/* TCP can connect a socket to itself: when nobody listens on a port, the kernel may give that very port to our
 * own end. That counts as refused. */
static bool connected_to_itself(const struct conn *conn)
{
    union addr local;
    socklen_t len = sizeof local;
    return getsockname(conn->fd, &local.any, &len) == 0 && addr_same(&local, &conn->peer);
}

static void finish_connect(struct conn *conn)
{
    int error = 0;
    socklen_t len = sizeof error;
    if (getsockopt(conn->fd, SOL_SOCKET, SO_ERROR, &error, &len) != 0)
        error = errno;
    else if (error == 0 && connected_to_itself(conn))
        error = ECONNREFUSED;
    if (error != 0) {
        conn_fail(conn, error);
        return;
    }
    conn_await_writable(conn, false);
    connected(conn);
}

static void on_writable(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct conn *conn = arg;
    loop_woke(conn->net->loop);
    if (conn->state == CONN_CONNECTING)
        finish_connect(conn);
    else if (conn->state != CONN_CLOSED)
        conn_write_out(conn);
}

/* The port is left to connect(), which needs one that is free only towards this peer. */
static void bind_source(const struct conn *conn)
{
    if (conn->source.any.sa_family != conn->peer.any.sa_family)
        return;
    int one = 1;
    (void)setsockopt(conn->fd, IPPROTO_IP, IP_BIND_ADDRESS_NO_PORT, &one, sizeof one);
    (void)bind(conn->fd, &conn->source.any, addr_len(&conn->source));
}

/* conn->peer is known. */
static void start_connect(struct conn *conn)
{
    conn->state = CONN_CONNECTING;
    if (conn->limits.look_up_ms > 0) { /* connect_ms begins now */
        conn->born_ms = loop_now_ms(conn->net->loop);
        conn_arm_deadline(conn);
    }
    int fd = socket(conn->peer.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    if (fd >= 0 && (uint32_t)fd >= descriptors_now().calls) {
        close(fd);
        fd = -1;
        errno = EMFILE;
    }
    if (fd < 0) {
        conn_fail(conn, errno);
        LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "no socket", "peer=%s cause=\"%s\"", conn->peer_text,
                       conn_why_text(conn));
        return;
    }
    bind_socket(conn, fd);
    /* The kernel chooses ports for outgoing connections from a range in which replicas listen (409xx). Without
     * this, a port once used here could not be listened on for a minute. */
    int one = 1;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    bind_source(conn);
    if (connect(fd, &conn->peer.any, addr_len(&conn->peer)) != 0 && errno != EINPROGRESS) {
        conn_fail(conn, errno);
        return;
    }
    /* Also when the connection stands already: then the socket is writable, and on_open runs in the next
     * turn, not inside conn_connect. */
    conn_await_writable(conn, true);
}

static void on_resolved(void *arg, uint64_t id, int rc, const union addr *addr)
{
    struct net *net = arg;
    struct conn *conn = conn_by_id(net->loop, id);
    if (!conn)
        return;
    if (rc != 0) {
        conn->cause = "no address for this name";
        conn_end(conn, ERR_IO);
        return;
    }
    conn_set_peer(conn, addr);
    start_connect(conn);
}

struct conn *conn_connect(struct loop *loop, const char *host, uint16_t port, const struct conn_ops *ops,
                          const struct conn_limits *limits, void *user)
{
    return conn_connect_from(loop, NULL, host, port, ops, limits, user);
}

struct conn *conn_connect_from(struct loop *loop, const char *source, const char *host, uint16_t port,
                               const struct conn_ops *ops, const struct conn_limits *limits, void *user)
{
    struct net *net = net_of(loop);
    struct conn *conn = conn_new(net, ops, limits, user);
    union addr own;
    if (source && addr_numeric(source, 0, &own))
        conn->source = own;
    if (conn->limits.connect_ms == 0)
        conn->limits.connect_ms = CONN_CONNECT_MS_DEFAULT;
    if (limits->tls)
        conn_tls_call(conn, host);
    addr_join(host, port, conn->peer_text, sizeof conn->peer_text);
    conn_arm_deadline(conn);

    union addr peer;
    if (addr_numeric(host, port, &peer)) {
        conn_set_peer(conn, &peer);
        start_connect(conn);
        return conn;
    }
    if (!net->resolver)
        net->resolver = resolver_new(loop, on_resolved, net);
    if (resolve_ask(net->resolver, host, port, conn->id) != 0) {
        conn->cause = "too many names to look up, or too long a name";
        conn_end(conn, ERR_IO);
    }
    return conn;
}

/* ---- from another loop ---- */

void conn_enter(struct conn *conn, struct net *net)
{
    conn_take_slot(conn, net);
    assign_events(conn);
    open_now(conn);
    if (conn_is_open(conn) && !conn->paused && conn_tls_has_input(conn)) /* it came with the handshake */
        event_active(&conn->ev_read, EV_READ, 0);
}

void conn_adopt(struct listener *l, struct conn *conn)
{
    conn->ops = l->ops;
    conn->user = l->user;
    conn->listener = l;
    l->conns++;
    conn_enter(conn, l->net);
}
