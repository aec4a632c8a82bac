/* listener.c - accepting connections for conn.c; the listener half of conn.h. */
#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/net/conn.h"
#include "common/net/conn_internal.h"
#include "common/net/listen.h"
#include "common/runtime/descriptors.h"
#include "common/runtime/loop_internal.h"
#include "common/tls/tls.h"

#define LISTENER_ACCEPT_PER_TURN 64u
#define LISTENER_HANDSHAKES_MAX  4096u /* some 50 KiB each */
#define LISTENER_PAUSE_MS        100u
#define LISTENER_LOG_EVERY_MS    1000u

static void rest(struct listener *l, const char *cause)
{
    LOG_WARN_EVERY(LISTENER_LOG_EVERY_MS, "accepting rests", "port=%u cause=\"%s\" pause_ms=%u", l->port,
                   cause, LISTENER_PAUSE_MS);
    event_del(&l->ev_accept);
    timer_start(&l->pause, LISTENER_PAUSE_MS);
}

static void on_rested(void *arg)
{
    struct listener *l = arg;
    ENSURE(event_add(&l->ev_accept, NULL) == 0);
}

/* With network threads a port has two listeners, one for handshakes and one for open connections. Each gets half. */
static bool may_keep_descriptor(const struct listener *l, int fd, const struct descriptor_shares *shares)
{
    return (uint32_t)fd < shares->clients || (l->limits.is_for_replicas && l->conns < shares->replicas / 2);
}

bool listener_has_room(const struct listener *l, int fd, const union addr *peer)
{
    struct descriptor_shares shares = descriptors_now();
    bool is_full = l->conns >= l->limits.conns_max;
    if (!is_full && may_keep_descriptor(l, fd, &shares))
        return true;
    char text[ADDR_TEXT_MAX];
    addr_text(peer, text);
    descriptors_count_refusal();
    /* Java 4.9 does not notice an orderly close. Its send would time out instead of trying another broker. */
    conn_reset_on_close(fd);
    if (is_full)
        LOG_WARN_EVERY(LISTENER_LOG_EVERY_MS, "connection refused", "port=%u peer=%s conns=%u max=%u",
                       l->port, text, (uint32_t)l->conns, l->limits.conns_max);
    else
        LOG_WARN_EVERY(LISTENER_LOG_EVERY_MS, "connection refused: the remaining descriptors are reserved",
                       "port=%u peer=%s limit=%u remedy=\"raise the limit of open files\"", l->port, text,
                       shares.limit);
    return false;
}

/* Unfinished handshakes must not use up the descriptors that open connections need. */
static uint32_t default_handshakes_max(void)
{
    uint32_t quarter = descriptors_now().limit / 4;
    return quarter < LISTENER_HANDSHAKES_MAX ? quarter : LISTENER_HANDSHAKES_MAX;
}

static bool handshakes_are_full(const struct listener *l)
{
    return l->unreported_count > 0 && l->unreported_count >= l->limits.handshakes_max;
}

/* Whoever begins handshakes and does not finish them must not keep others out, so the oldest makes room. But not one
 * that has only just begun: when thousands of honest clients come at once, each would push out another. */
static bool may_begin_handshake(const struct listener *l)
{
    return !handshakes_are_full(l) || loop_now_ms(l->net->loop) >= TAILQ_FIRST(&l->unreported)->accepted_ms +
                                                                       LISTENER_HANDSHAKE_GRACE_MS;
}

static void drop_oldest_handshake(struct listener *l)
{
    struct conn *oldest = TAILQ_FIRST(&l->unreported);
    LOG_WARN_EVERY(LISTENER_LOG_EVERY_MS, "too many handshakes: the oldest is closed",
                   "port=%u peer=%s max=%u", l->port, oldest->peer_text, l->limits.handshakes_max);
    oldest->cause = "newer handshakes needed its place";
    conn_end(oldest, ERR_BUSY);
}

static void take(struct listener *l, int fd, const union addr *peer)
{
    if (!listener_has_room(l, fd, peer)) {
        close(fd);
        return;
    }
    if (handshakes_are_full(l))
        drop_oldest_handshake(l);
    if (!conn_accepted(l, fd, peer))
        rest(l, strerror(ENFILE));
}

static void on_acceptable(evutil_socket_t listen_fd, short what, void *arg)
{
    (void)what;
    struct listener *l = arg;
    loop_woke(l->net->loop);
    /* on_open may close the listener */
    for (uint32_t i = 0; i < LISTENER_ACCEPT_PER_TURN && l->fd >= 0; i++) {
        if (!may_begin_handshake(l)) {
            rest(l, "too many handshakes have just begun");
            return;
        }
        union addr peer;
        socklen_t len = sizeof peer;
        int fd = accept4(listen_fd, &peer.any, &len, SOCK_NONBLOCK | SOCK_CLOEXEC);
        if (fd >= 0) {
            addr_unmap(&peer);
            take(l, fd, &peer);
        } else if (errno == EAGAIN) {
            return;
        } else if (errno == EMFILE || errno == ENFILE || errno == ENOBUFS || errno == ENOMEM) {
            rest(l, strerror(errno));
            return;
        }
        /* Any other error belongs to a connection that died before we took it: go on with the next. */
    }
}

struct listener *listener_on_socket(struct loop *loop, int fd, uint16_t port, const struct conn_ops *ops,
                                    const struct conn_limits *limits, void *user)
{
    struct listener *l = mem_new(1, sizeof *l);
    l->net = net_of(loop);
    l->ops = ops;
    l->user = user;
    l->limits = *limits;
    struct err err;
    ENSURE(source_list_parse(limits->proxy_senders, &l->proxy_senders, &err) == 0);
    l->limits.proxy_senders = NULL;
    if ((limits->tls || l->proxy_senders.count > 0) && limits->handshakes_max == 0)
        l->limits.handshakes_max = default_handshakes_max();
    if (!limits->is_for_replicas && limits->conns_max != UINT32_MAX)
        descriptors_check_limit(limits->conns_max);
    tls_ref(limits->tls);
    l->fd = fd;
    l->port = port;
    TAILQ_INIT(&l->unreported);
    timer_init(&l->pause, loop, on_rested, l);
    ENSURE(event_assign(&l->ev_accept, loop_base(loop), fd, EV_READ | EV_PERSIST, on_acceptable, l) == 0);
    if (limits->threads)
        net_threads_base(limits->threads)->begin_accepting(l);
    if (!l->threads_accept)
        ENSURE(event_add(&l->ev_accept, NULL) == 0);
    return l;
}

int listener_open(struct loop *loop, const char *host, uint16_t port, const struct conn_ops *ops,
                  const struct conn_limits *limits, void *user, struct listener **out, struct err *err)
{
    int fd = -1;
    uint16_t bound_port = 0;
    int rc = listen_socket(host, port, &fd, &bound_port, err);
    *out = rc == 0 ? listener_on_socket(loop, fd, bound_port, ops, limits, user) : NULL;
    return rc;
}

int listener_adopt(struct loop *loop, int fd, uint16_t port, const struct conn_ops *ops,
                   const struct conn_limits *limits, void *user, struct listener **out, struct err *err)
{
    int rc = listen_begin(fd, port, err);
    *out = rc == 0 ? listener_on_socket(loop, fd, port, ops, limits, user) : NULL;
    return rc;
}

uint16_t listener_port(const struct listener *l)
{
    return l->port;
}

uint16_t conn_listener_port(const struct conn *conn)
{
    return conn->listener ? listener_port(conn->listener) : 0;
}

uint32_t listener_conns(const struct listener *l)
{
    return l->conns;
}

static void end_accepting(struct listener *l)
{
    event_del(&l->ev_accept);
    if (l->threads_accept)
        net_threads_base(l->limits.threads)->end_accepting(l);
}

void listener_stop_accepting(struct listener *l)
{
    if (!l->threads_accept) /* the kernel would reset those that wait */
        on_acceptable(l->fd, EV_READ, l);
    end_accepting(l);
    timer_stop(&l->pause);
    (void)shutdown(l->fd, SHUT_RDWR);
}

static void end_connections(struct listener *l)
{
    for (uint32_t slot = 0; slot < l->net->slot_cap; slot++)
        if (l->net->slots[slot] && l->net->slots[slot]->listener == l)
            conn_end(l->net->slots[slot], 0);
}

void listener_disconnect(struct listener *l)
{
    end_connections(l);
    if (l->limits.threads)
        net_threads_base(l->limits.threads)->sync(l->limits.threads);
}

void listener_pause(struct listener *l)
{
    l->paused = true;
    end_accepting(l);
    timer_stop(&l->pause);
    for (uint32_t slot = 0; slot < l->net->slot_cap; slot++)
        if (l->net->slots[slot] && l->net->slots[slot]->listener == l)
            conn_pause(l->net->slots[slot], true);
}

size_t listener_waiting_bytes(const struct listener *l)
{
    size_t sum = 0;
    for (uint32_t slot = 0; slot < l->net->slot_cap; slot++)
        if (l->net->slots[slot] && l->net->slots[slot]->listener == l)
            sum += conn_waiting_bytes(l->net->slots[slot]);
    return sum;
}

void listener_close(struct listener *l)
{
    if (!l)
        return;
    ENSURE(l->fd >= 0);
    end_accepting(l);
    timer_release(&l->pause);
    if (l->had_acceptors) /* an acceptor may not have closed its descriptor yet, but the port must be free now */
        (void)shutdown(l->fd, SHUT_RDWR);
    close(l->fd);
    l->fd = -1;
    end_connections(l);
    listener_free_when_done(l);
}
