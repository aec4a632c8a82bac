/*
 * conn.c - framed connections on nonblocking sockets.
 *
 * In: a readable socket is read into the scratch area of the loop until it is drained or CONN_READ_TURN_BYTES
 * are reached; framer.c cuts the frames. Out: conn_write* gathers in outq.c and marks the connection dirty;
 * at the end of the turn each dirty connection is written with as few sendmsg calls as its socket allows, and
 * what is left waits for the socket to become writable. Ends are reported from one place (report_closed),
 * never from inside a call of the user. With TLS, conn_tls.c stands between the socket and both directions.
 */
#include "common/conn.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <stdatomic.h>
#include <stdio.h>
#include <stdlib.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/conn_internal.h"
#include "common/conn_tls.h"
#include "common/log.h"
#include "common/loop_internal.h"
#include "common/mem.h"
#include "common/tls.h"

#define CONN_SLOT_BITS          20u
#define CONN_SLOTS_MAX          (1u << CONN_SLOT_BITS)
#define CONN_SLOTS_FIRST        64u
#define CONN_READ_TURN_BYTES    (128u * 1024)
#define CONN_WRITE_TURN_BYTES   (8u * 1024 * 1024)
#define CONN_SEAL_TURN_BYTES    (1024u * 1024) /* less with TLS: each byte must be encrypted */
#define CONN_WRITE_VECTORS      256
#define CONN_DRAIN_MS           5000u /* conn_close_after_write gives the peer so long to take the rest */
#define CONN_CONNECT_MS_DEFAULT 3000u
#define CONN_LOG_EVERY_MS       1000u

static void on_resolved(void *arg, uint64_t id, int rc, const union addr *addr);
static void on_readable(evutil_socket_t fd, short what, void *arg);
static void on_writable(evutil_socket_t fd, short what, void *arg);
static void on_deadline(evutil_socket_t fd, short what, void *arg);
static void queued(struct conn *conn);
static void shake(struct conn *conn);

/* ---- slots and life ---- */

static void grow_slots(struct net *net)
{
    uint32_t cap = net->slot_cap == 0 ? CONN_SLOTS_FIRST : net->slot_cap * 2;
    net->slots = mem_resize(net->slots, cap, sizeof(struct conn *));
    net->free_slots = mem_resize(net->free_slots, cap, sizeof *net->free_slots);
    for (uint32_t slot = cap; slot-- > net->slot_cap;) {
        net->slots[slot] = NULL;
        net->free_slots[net->free_count++] = slot;
    }
    net->slot_cap = cap;
}

static bool has_free_slot(struct net *net)
{
    if (net->free_count == 0 && net->slot_cap < CONN_SLOTS_MAX)
        grow_slots(net);
    return net->free_count > 0;
}

static void take_slot(struct conn *conn, struct net *net)
{
    /* Shared by all loops of the process, so that no two connections ever have the same id. */
    static _Atomic uint64_t last_serial;
    ENSURE(has_free_slot(net)); /* a process has fewer descriptors than CONN_SLOTS_MAX */
    uint32_t slot = net->free_slots[--net->free_count];
    net->slots[slot] = conn;
    conn->id = (atomic_fetch_add(&last_serial, 1) + 1) << CONN_SLOT_BITS | slot;
    conn->net = net;
    ENSURE(evtimer_assign(&conn->ev_timer, loop_base(net->loop), on_deadline, conn) == 0);
}

static struct conn *conn_new(struct net *net, const struct conn_ops *ops, const struct conn_limits *limits,
                             void *user)
{
    struct conn *conn = mem_new(1, sizeof *conn);
    take_slot(conn, net);
    conn->ops = ops;
    conn->user = user;
    conn->limits = *limits;
    tls_ref(limits->tls);
    conn->fd = -1;
    conn->born_ms = conn->last_read_ms = conn->last_write_ms = loop_now_ms(net->loop);
    framer_init(&conn->in, limits->frame_min_bytes, limits->frame_max_bytes);
    return conn;
}

/* The output of a carried connection is counted by its stand-in. */
static size_t bytes_held(const struct conn *conn)
{
    if (conn->state == CONN_CLOSED || conn->state == CONN_MOVING)
        return 0;
    size_t in = conn->stand_in ? conn->stand_in->held_bytes : conn->in.cap;
    if (conn->stream)
        in += conn_tls_held_bytes(conn);
    return conn->carried ? in : in + conn_waiting_bytes(conn);
}

/* Tell its listener how much this connection holds now. False: all connections together hold too much,
 * and this one more than its share. */
static bool weigh(struct conn *conn)
{
    struct listener *l = conn->listener;
    if (!l)
        return true;
    if (conn->carried && conn->state == CONN_OPEN)
        conn->carried->on_progress(conn);
    size_t holds = bytes_held(conn);
    if (holds != conn->weighed)
        l->held_bytes += (uint64_t)holds - conn->weighed;
    conn->weighed = holds;
    uint64_t max = l->limits.all_max_bytes;
    return max == 0 || l->held_bytes <= max || (uint64_t)holds * l->conns <= max;
}

static void holds_too_much(struct conn *conn)
{
    LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "connections hold too much", "peer=%s in=%u out=%zu all=%llu max=%llu",
                   conn->peer_text, conn->in.cap, conn->out.bytes,
                   (unsigned long long)conn->listener->held_bytes,
                   (unsigned long long)conn->listener->limits.all_max_bytes);
    conn_end(conn, ERR_BUSY);
}

void conn_check_weight(struct conn *conn)
{
    if (!weigh(conn) && conn->state == CONN_OPEN)
        holds_too_much(conn);
}

void listener_free_when_done(struct listener *l)
{
    if (l->fd >= 0 || l->conns > 0 || l->kept)
        return;
    tls_unref(l->limits.tls);
    free(l);
}

/* Give up its places in the loop and the listener. */
static void leave_net(struct conn *conn)
{
    struct net *net = conn->net;
    uint32_t slot = (uint32_t)conn->id & (CONN_SLOTS_MAX - 1);
    net->slots[slot] = NULL;
    net->free_slots[net->free_count++] = slot;
    if (conn->listener && !conn->carried) {
        conn->listener->conns--;
        listener_free_when_done(conn->listener);
    }
    conn->listener = NULL;
    conn->net = NULL;
}

static void conn_free(struct conn *conn)
{
    if (conn->stand_in)
        conn->stand_in->ops->release(conn);
    framer_release(&conn->in);
    tls_unref(conn->limits.tls);
    free(conn->peer_names);
    free(conn);
}

static void assign_events(struct conn *conn)
{
    struct event_base *base = loop_base(conn->net->loop);
    ENSURE(event_assign(&conn->ev_read, base, conn->fd, EV_READ | EV_PERSIST, on_readable, conn) == 0);
    ENSURE(event_assign(&conn->ev_write, base, conn->fd, EV_WRITE | EV_PERSIST, on_writable, conn) == 0);
}

/* Its loop calls it no more. */
static void withdraw(struct conn *conn)
{
    event_del(&conn->ev_timer);
    if (conn->fd >= 0) {
        event_del(&conn->ev_read);
        event_del(&conn->ev_write);
    }
    if (conn->dirty)
        TAILQ_REMOVE(&conn->net->dirty, conn, dirty_link);
    conn->dirty = conn->awaits_writable = false;
}

static void bind_socket(struct conn *conn, int fd)
{
    conn->fd = fd;
    conn_socket_options(fd);
    assign_events(conn);
}

void conn_socket_options(int fd)
{
    int one = 1;
    /* Nothing to do when this fails: the socket is dead then, and the first read will say so. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &one, sizeof one);
}

static void handshake_over(struct conn *conn)
{
    if (!conn->unreported)
        return;
    TAILQ_REMOVE(&conn->listener->unreported, conn, unreported_link);
    conn->listener->unreported_count--;
}

static void set_peer(struct conn *conn, const union addr *peer)
{
    conn->peer = *peer;
    conn->peer_v4 = addr_v4(peer);
    addr_text(peer, conn->peer_text);
}

void conn_end(struct conn *conn, int why)
{
    struct net *net = conn->net;
    if (conn->state == CONN_CLOSED)
        return;
    conn_tls_end(conn, why);
    conn->state = CONN_CLOSED;
    conn->why = why;
    handshake_over(conn);
    withdraw(conn);
    if (conn->fd >= 0)
        close(conn->fd);
    conn->fd = -1;
    if (conn->stand_in)
        conn->stand_in->ops->end(conn);
    outq_release(&conn->out);
    (void)weigh(conn);
    TAILQ_INSERT_TAIL(&net->closed, conn, closed_link);
    loop_again(net->loop);
}

/* Programs are told ERR_IO, people the words of the system. */
static void conn_fail(struct conn *conn, int error)
{
    if (conn->state != CONN_CLOSED && !conn->cause)
        conn->cause = strerrordesc_np(error);
    conn_end(conn, ERR_IO);
}

/* Connections that end meanwhile (on_close may close others, or connect anew and fail) wait for the next turn. */
static void report_closed(void *state)
{
    struct net *net = state;
    struct conn_list now = TAILQ_HEAD_INITIALIZER(now);
    TAILQ_CONCAT(&now, &net->closed, closed_link);
    while (!TAILQ_EMPTY(&now)) {
        struct conn *conn = TAILQ_FIRST(&now);
        TAILQ_REMOVE(&now, conn, closed_link);
        if (!conn->unreported)
            conn->ops->on_close(conn, conn->why);
        leave_net(conn);
        conn_free(conn);
    }
}

/* ---- deadlines: connecting, draining, idling ---- */

/* When the timer must look again; UINT64_MAX: never. */
static uint64_t deadline_of(const struct conn *conn)
{
    if (conn->state == CONN_RESOLVING && conn->limits.look_up_ms > 0)
        return conn->born_ms + conn->limits.look_up_ms;
    if (conn->state == CONN_HANDSHAKING)
        return conn_tls_deadline_ms(conn);
    if (conn->state != CONN_OPEN)
        return conn->born_ms + conn->limits.connect_ms;
    if (conn->draining)
        return conn->drain_ms + CONN_DRAIN_MS;
    if (conn->limits.idle_ms == 0)
        return UINT64_MAX;
    uint64_t last = conn->last_read_ms > conn->last_write_ms ? conn->last_read_ms : conn->last_write_ms;
    return last + conn->limits.idle_ms;
}

static void arm_deadline(struct conn *conn)
{
    uint64_t deadline_ms = deadline_of(conn), now_ms = loop_now_ms(conn->net->loop);
    if (deadline_ms == UINT64_MAX) {
        event_del(&conn->ev_timer);
        return;
    }
    uint64_t left_ms = deadline_ms > now_ms ? deadline_ms - now_ms : 0;
    struct timeval tv = {(time_t)(left_ms / 1000), (suseconds_t)(left_ms % 1000) * 1000};
    ENSURE(event_add(&conn->ev_timer, &tv) == 0);
}

static void on_deadline(evutil_socket_t fd, short what, void *arg)
{
    (void)fd, (void)what;
    struct conn *conn = arg;
    loop_woke(conn->net->loop);
    if (loop_now_ms(conn->net->loop) < deadline_of(conn)) {
        arm_deadline(conn);
        return;
    }
    if (conn->state == CONN_HANDSHAKING)
        conn->cause = "the TLS handshake took too long";
    else if (conn->state != CONN_OPEN)
        conn->cause = strerrordesc_np(ETIMEDOUT);
    conn_end(conn, conn->draining ? 0 : ERR_TIMEOUT);
}

/* ---- in ---- */

static bool take_frame(void *arg, const uint8_t *frame, size_t len)
{
    struct conn *conn = arg;
    conn->ops->on_frame(conn, frame, len);
    return conn->state == CONN_OPEN && !conn->paused && !conn->draining;
}

void conn_refuse_frame(struct conn *conn, int rc)
{
    if (!conn->is_tls && conn->in.len > 0 && conn->in.held[0] == TLS_FIRST_BYTE)
        conn->cause = "the peer speaks TLS, which is disabled here";
    LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "frame refused", "peer=%s cause=\"%s\" min=%u max=%u", conn->peer_text,
                   conn->cause ? conn->cause : err_text(rc), conn->limits.frame_min_bytes,
                   conn->limits.frame_max_bytes);
    conn_end(conn, rc);
}

/* The framer has handed out what it could, and returned `rc`. */
static void frames_cut(struct conn *conn, int rc)
{
    if (conn->state != CONN_OPEN)
        return;
    if (rc == ERR_TOO_LARGE && conn->carried) {
        conn->in.stopped = true;
        conn->carried->on_too_long(conn);
    } else if (rc != 0) {
        conn_refuse_frame(conn, rc);
    }
    conn_check_weight(conn);
}

/* Everything is written and our direction is closed. If we closed the socket with bytes unread, the
 * kernel would reset the connection, and the peer could lose what we wrote last. So read and throw
 * away until the peer closes, too. */
static void discard_some(struct conn *conn)
{
    ssize_t n = read(conn->fd, conn->net->scratch, sizeof conn->net->scratch);
    if (n == 0 || (n < 0 && errno != EAGAIN && errno != EINTR))
        conn_end(conn, 0);
}

/* Read once. Returns how many bytes came; 0: nothing more to do for now. */
static size_t read_some(struct conn *conn)
{
    size_t room;
    uint8_t *p = framer_room(&conn->in, conn->net->scratch, &room);
    ssize_t n = conn->stream ? conn_tls_read(conn, p, room) : read(conn->fd, p, room);
    if (n == 0) {
        conn_end(conn, ERR_CLOSED);
        return 0;
    }
    if (n < 0) {
        if (errno != EAGAIN && errno != EINTR)
            conn_fail(conn, errno);
        else if (conn->stream && !weigh(conn)) /* a part of a record */
            holds_too_much(conn);
        return 0;
    }
    conn->last_read_ms = loop_now_ms(conn->net->loop);
    frames_cut(conn, framer_fed(&conn->in, conn->net->scratch, (size_t)n, take_frame, conn));
    return (size_t)n < room ? 0 : (size_t)n;
}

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
    if (conn->draining) {
        discard_some(conn);
        return;
    }
    if (conn->in.stopped)
        frames_cut(conn, framer_resume(&conn->in, take_frame, conn));
    /* What TLS has read from the socket already is finished in any case: no event would remind us of it. */
    for (size_t sum = 0, n = 1; (n > 0 && sum < CONN_READ_TURN_BYTES) || conn_tls_has_input(conn); sum += n) {
        if (conn->state != CONN_OPEN || conn->in.stopped || conn->paused || conn->draining)
            return;
        n = read_some(conn);
        if (conn->sealed.bytes > 0) /* TLS may have answered by itself */
            queued(conn);
    }
}

void conn_raise_frame_max(struct conn *conn, uint32_t frame_max_bytes)
{
    conn->limits.frame_max_bytes = frame_max_bytes;
    framer_raise_max(&conn->in, frame_max_bytes);
}

void conn_pause(struct conn *conn, bool paused)
{
    if (conn->listener && !conn->carried && conn->listener->paused)
        paused = true;
    if (conn->paused == paused)
        return;
    conn->paused = paused;
    if (conn->state != CONN_OPEN || conn->draining)
        return;
    if (conn->stand_in) {
        conn->stand_in->ops->steer(conn);
        return;
    }
    if (paused) {
        event_del(&conn->ev_read);
        return;
    }
    ENSURE(event_add(&conn->ev_read, NULL) == 0);
    /* Whole frames may be held already: do not wait for more bytes. */
    if (conn->in.stopped || conn_tls_has_input(conn))
        event_active(&conn->ev_read, EV_READ, 0);
}

/* ---- out ---- */

static void await_writable(struct conn *conn, bool wanted)
{
    if (conn->awaits_writable == wanted)
        return;
    conn->awaits_writable = wanted;
    if (wanted)
        ENSURE(event_add(&conn->ev_write, NULL) == 0);
    else
        event_del(&conn->ev_write);
}

/* The last byte is written. Say so to the peer, and wait until it closes. */
static void drained(struct conn *conn)
{
    if (shutdown(conn->fd, SHUT_WR) != 0)
        conn_end(conn, 0);
    else
        ENSURE(event_add(&conn->ev_read, NULL) == 0);
}

/* A peer that has gone is an error here, not a SIGPIPE for the program. */
static ssize_t send_some(int fd, struct iovec *iov, size_t count)
{
    struct msghdr out = {.msg_iov = iov, .msg_iovlen = count};
    return sendmsg(fd, &out, MSG_NOSIGNAL);
}

static void write_out(struct conn *conn)
{
    struct iovec iov[CONN_WRITE_VECTORS];
    struct outq *wire = conn->stream ? &conn->sealed : &conn->out;
    size_t turn_bytes = conn->stream ? CONN_SEAL_TURN_BYTES : CONN_WRITE_TURN_BYTES;
    for (size_t sum = 0;;) {
        if (conn->stream && conn_tls_seal(conn) != 0) {
            conn_end(conn, ERR_IO);
            return;
        }
        if (wire->bytes == 0)
            break;
        size_t want;
        int count = outq_vectors(wire, iov, CONN_WRITE_VECTORS, &want);
        ssize_t n = sum < turn_bytes ? send_some(conn->fd, iov, (size_t)count) : 0;
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0 && errno != EAGAIN) {
            conn_fail(conn, errno);
            return;
        }
        if (n > 0) {
            conn->last_write_ms = loop_now_ms(conn->net->loop);
            outq_written(wire, (size_t)n);
            (void)weigh(conn);
            sum += (size_t)n;
        }
        if (n < 0 || (size_t)n < want) {
            await_writable(conn, true);
            return;
        }
    }
    await_writable(conn, false);
    if (conn->draining && conn->state == CONN_OPEN)
        drained(conn);
}

void conn_flush(struct conn *conn)
{
    if (!conn->dirty)
        return;
    TAILQ_REMOVE(&conn->net->dirty, conn, dirty_link);
    conn->dirty = false;
    if (conn->stand_in)
        conn->stand_in->ops->flush(conn);
    else
        write_out(conn);
}

/* Runs last in a turn. */
static void write_dirty(void *state)
{
    struct net *net = state;
    while (!TAILQ_EMPTY(&net->dirty))
        conn_flush(TAILQ_FIRST(&net->dirty));
    for (struct net_threads *t = net->threads; t; t = net_threads_base(t)->next)
        net_threads_base(t)->send_orders(t);
}

/* Whether anything may still be written. */
static bool takes_output(const struct conn *conn)
{
    return conn->state != CONN_CLOSED && !conn->draining;
}

static void queued(struct conn *conn)
{
    if (conn_waiting_bytes(conn) > conn->limits.out_max_bytes) {
        LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "peer does not read", "peer=%s waiting_bytes=%zu max=%u",
                       conn->peer_text, conn_waiting_bytes(conn), conn->limits.out_max_bytes);
        conn_end(conn, ERR_BUSY);
        return;
    }
    if (!weigh(conn)) {
        holds_too_much(conn);
        return;
    }
    if (conn->dirty || conn->awaits_writable || conn->state != CONN_OPEN)
        return;
    conn->dirty = true;
    TAILQ_INSERT_TAIL(&conn->net->dirty, conn, dirty_link);
}

void conn_write(struct conn *conn, const void *data, size_t len)
{
    if (!takes_output(conn))
        return;
    outq_copy(&conn->out, data, len);
    queued(conn);
}

void conn_write_buf(struct conn *conn, struct buf *b)
{
    if (!takes_output(conn)) {
        buf_unref(b);
        return;
    }
    outq_ref(&conn->out, b, 0, b->len);
    queued(conn);
}

void conn_write_slice(struct conn *conn, struct buf *b, size_t offset, size_t len)
{
    if (!takes_output(conn))
        return;
    outq_ref(&conn->out, buf_ref(b), offset, len);
    queued(conn);
}

void conn_write_queue(struct conn *conn, struct outq *q)
{
    if (!takes_output(conn)) {
        outq_release(q);
        return;
    }
    outq_move(&conn->out, q);
    queued(conn);
}

size_t conn_waiting_bytes(const struct conn *conn)
{
    return conn->out.bytes + (conn->stand_in ? conn->stand_in->away_bytes : conn->sealed.bytes);
}

void conn_close(struct conn *conn)
{
    conn_end(conn, 0);
}

void conn_close_after_write(struct conn *conn)
{
    if (conn->state == CONN_CLOSED || conn->draining)
        return;
    conn->draining = true;
    conn->drain_ms = loop_now_ms(conn->net->loop);
    if (conn->state != CONN_OPEN)
        return;
    if (conn->stand_in) {
        conn->stand_in->ops->steer(conn);
        return;
    }
    event_del(&conn->ev_read);
    arm_deadline(conn);
    if (conn_waiting_bytes(conn) == 0)
        write_out(conn);
}

/* ---- opening ---- */

/* Frames may flow. */
static void open_now(struct conn *conn)
{
    union addr local;
    socklen_t len = sizeof local;
    if (getsockname(conn->fd, &local.any, &len) != 0) {
        conn_fail(conn, errno);
        return;
    }
    addr_unmap(&local);
    conn->local_v4 = addr_v4(&local);
    conn->state = CONN_OPEN;
    conn->last_read_ms = conn->last_write_ms = loop_now_ms(conn->net->loop);
    if (!conn->paused && !conn->draining)
        ENSURE(event_add(&conn->ev_read, NULL) == 0);
    else
        event_del(&conn->ev_read);
    if (conn->draining || conn->limits.idle_ms > 0 || event_pending(&conn->ev_timer, EV_TIMEOUT, NULL))
        arm_deadline(conn);
    if (!conn->draining) {
        handshake_over(conn);
        conn->unreported = false;
    }
    if (conn->ops->on_open && !conn->draining)
        conn->ops->on_open(conn);
    if (conn->state != CONN_OPEN)
        return;
    if (conn_waiting_bytes(conn) > 0)
        queued(conn);
    else if (conn->draining)
        write_out(conn);
}

static void shake(struct conn *conn)
{
    int rc = conn_tls_shake(conn);
    if (rc == ERR_NO_PERMISSION) /* it opens only to be told so */
        conn_close_after_write(conn);
    if (rc == 0 || rc == ERR_NO_PERMISSION) {
        open_now(conn);
    } else if (rc != ERR_AGAIN) {
        conn_end(conn, rc);
    } else if (conn->stream) {
        arm_deadline(conn);
        write_out(conn);
    }
}

/* The socket is connected. */
static void connected(struct conn *conn)
{
    if (!conn->limits.tls) {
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
    arm_deadline(conn);
    ENSURE(event_add(&conn->ev_read, NULL) == 0);
    if (conn->stream) /* the client speaks first */
        shake(conn);
}

bool conn_accepted(struct listener *l, int fd, const union addr *peer)
{
    if (!has_free_slot(l->net)) {
        close(fd);
        return false;
    }
    struct conn *conn = conn_new(l->net, l->ops, &l->limits, l->user);
    conn->listener = l;
    l->conns++;
    bind_socket(conn, fd);
    set_peer(conn, peer);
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
    await_writable(conn, false);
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
        write_out(conn);
}

/* conn->peer is known. */
static void start_connect(struct conn *conn)
{
    conn->state = CONN_CONNECTING;
    if (conn->limits.look_up_ms > 0) { /* connect_ms begins now */
        conn->born_ms = loop_now_ms(conn->net->loop);
        arm_deadline(conn);
    }
    int fd = socket(conn->peer.any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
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
    if (connect(fd, &conn->peer.any, addr_len(&conn->peer)) != 0 && errno != EINPROGRESS) {
        conn_fail(conn, errno);
        return;
    }
    /* Also when the connection stands already: then the socket is writable, and on_open runs in the next
     * turn, not inside conn_connect. */
    await_writable(conn, true);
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
    set_peer(conn, addr);
    start_connect(conn);
}

struct conn *conn_connect(struct loop *loop, const char *host, uint16_t port, const struct conn_ops *ops,
                          const struct conn_limits *limits, void *user)
{
    struct net *net = net_of(loop);
    struct conn *conn = conn_new(net, ops, limits, user);
    if (conn->limits.connect_ms == 0)
        conn->limits.connect_ms = CONN_CONNECT_MS_DEFAULT;
    if (limits->tls)
        conn_tls_call(conn, host);
    addr_join(host, port, conn->peer_text, sizeof conn->peer_text);
    arm_deadline(conn);

    union addr peer;
    if (addr_numeric(host, port, &peer)) {
        set_peer(conn, &peer);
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

/* ---- from one loop to another ---- */

void conn_leave(struct conn *conn)
{
    ENSURE(conn->state == CONN_OPEN && conn->out.bytes == 0);
    conn->state = CONN_MOVING;
    withdraw(conn);
    (void)weigh(conn);
    leave_net(conn);
}

void conn_discard(struct conn *conn)
{
    conn_tls_end(conn, 0);
    close(conn->fd);
    conn_free(conn);
}

void conn_enter(struct conn *conn, struct net *net)
{
    take_slot(conn, net);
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

struct conn *conn_new_like(const struct conn *model, struct listener *l)
{
    struct conn *conn = conn_new(l->net, l->ops, &l->limits, l->user);
    conn->listener = l;
    l->conns++;
    conn->state = CONN_OPEN;
    set_peer(conn, &model->peer);
    conn->local_v4 = model->local_v4;
    conn->is_tls = model->is_tls;
    if (model->peer_names)
        conn->peer_names = mem_copy(model->peer_names, strlen(model->peer_names));
    return conn;
}

/* ---- the net part of a loop ---- */

static void net_release(void *state)
{
    struct net *net = state;
    for (uint32_t slot = 0; slot < net->slot_cap; slot++)
        if (net->slots[slot])
            conn_end(net->slots[slot], 0);
    while (!TAILQ_EMPTY(&net->closed))
        report_closed(net);
    while (net->threads) {
        struct net_threads *t = net->threads;
        net->threads = net_threads_base(t)->next;
        net_threads_base(t)->release(t);
    }
    resolver_free(net->resolver);
    free(net->slots);
    free(net->free_slots);
    free(net);
}

struct net *net_of(struct loop *loop)
{
    struct loop_part *part = loop_net_part(loop);
    if (part->state)
        return part->state;
    struct net *net = mem_new(1, sizeof *net);
    net->loop = loop;
    TAILQ_INIT(&net->dirty);
    TAILQ_INIT(&net->closed);
    *part = (struct loop_part){net, report_closed, write_dirty, net_release};
    return net;
}

struct conn *conn_by_id(struct loop *loop, uint64_t id)
{
    struct net *net = net_of(loop);
    uint32_t slot = (uint32_t)id & (CONN_SLOTS_MAX - 1);
    struct conn *conn = slot < net->slot_cap ? net->slots[slot] : NULL;
    return conn && conn->id == id && conn->state != CONN_CLOSED ? conn : NULL;
}

struct loop *conn_loop(const struct conn *conn)
{
    return conn->net->loop;
}

void *conn_user(const struct conn *conn)
{
    return conn->user;
}

void *conn_data(const struct conn *conn)
{
    return conn->data;
}

void conn_set_data(struct conn *conn, void *data)
{
    conn->data = data;
}

uint64_t conn_id(const struct conn *conn)
{
    return conn->id;
}

const char *conn_peer(const struct conn *conn)
{
    return conn->peer_text;
}

const char *conn_why_text(const struct conn *conn)
{
    return conn->cause ? conn->cause : err_text(conn->why);
}

const union addr *conn_peer_address(const struct conn *conn)
{
    return &conn->peer;
}

bool conn_tls_failed(const struct conn *conn)
{
    return conn->tls_failed;
}

const struct sockaddr_in *conn_peer_addr(const struct conn *conn)
{
    return &conn->peer_v4;
}

const struct sockaddr_in *conn_local_addr(const struct conn *conn)
{
    return &conn->local_v4;
}

uint64_t conn_last_read_ms(const struct conn *conn)
{
    return conn->last_read_ms;
}

bool conn_is_tls(const struct conn *conn)
{
    return conn->is_tls;
}

const char *conn_peer_names(const struct conn *conn)
{
    return conn->peer_names ? conn->peer_names : "";
}

const void *conn_note(const struct conn *conn)
{
    return conn->stand_in ? conn->stand_in->note : NULL;
}

bool conn_is_open(const struct conn *conn)
{
    return conn->state == CONN_OPEN && !conn->draining;
}
