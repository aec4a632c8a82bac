/*
 * conn_io.c - the bytes of a connection, on a nonblocking socket.
 *
 * In: a readable socket is read into the scratch area of the loop until it is drained or CONN_READ_TURN_BYTES
 * are reached; framer.c cuts the frames. Out: conn_write* gathers in outq.c and marks the connection dirty;
 * at the end of the turn each dirty connection is written with as few sendmsg calls as its socket allows, and
 * what is left waits for the socket to become writable. With TLS, conn_tls.c stands between the socket and both
 * directions.
 */
#include <errno.h>
#include <sys/param.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/net/conn_internal.h"
#include "common/net/conn_tls.h"
#include "common/net/proxy_header.h"
#include "common/runtime/loop_internal.h"
#include "common/tls/tls.h"

#define CONN_WRITE_TURN_BYTES (8u * 1024 * 1024)
#define CONN_SEAL_TURN_BYTES  (1024u * 1024) /* less with TLS: each byte must be encrypted */
#define CONN_WRITE_VECTORS    256

/* ---- in ---- */

static bool take_frame(void *arg, const uint8_t *frame, size_t len)
{
    struct conn *conn = arg;
    conn->ops->on_frame(conn, frame, len);
    return conn->state == CONN_OPEN && !conn->paused && !conn->draining;
}

const char *conn_other_protocol(const struct conn *conn)
{
    if (!conn->is_tls && conn->in.len > 0 && conn->in.held[0] == TLS_FIRST_BYTE)
        return "the peer speaks TLS, which is disabled here";
    return proxy_header_begins((struct str){(const char *)conn->in.held, conn->in.len}) ? PROXY_UNEXPECTED
                                                                                        : NULL;
}

void conn_refuse_frame(struct conn *conn, int rc, const char *cause)
{
    if (cause)
        conn->cause = cause;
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
        conn_refuse_frame(conn, rc, conn_other_protocol(conn));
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

/* Read up to max_bytes once, and add what came to *sum. False: nothing more to do for now. */
static bool read_some(struct conn *conn, size_t max_bytes, size_t *sum)
{
    size_t room;
    uint8_t *p = framer_room(&conn->in, conn->net->scratch, &room);
    room = MIN(room, max_bytes);
    ssize_t n = conn->stream ? conn_tls_read(conn, p, room) : read(conn->fd, p, room);
    if (n == 0) {
        conn_end(conn, ERR_CLOSED);
        return false;
    }
    if (n < 0) {
        if (errno != EAGAIN && errno != EINTR)
            conn_fail(conn, errno);
        else if (conn->stream && !conn_weigh(conn)) /* a part of a record */
            conn_holds_too_much(conn);
        return false;
    }
    conn->last_read_ms = loop_now_ms(conn->net->loop);
    int rc = 0;
    if (conn->limits.unframed)
        conn->ops->on_frame(conn, p, (size_t)n);
    else
        rc = framer_fed(&conn->in, conn->net->scratch, (size_t)n, take_frame, conn);
    frames_cut(conn, rc);
    *sum += (size_t)n;
    return (size_t)n == room;
}

size_t conn_read_in(struct conn *conn, size_t max_bytes)
{
    if (conn->draining) {
        discard_some(conn);
        return 0;
    }
    if (conn->in.stopped)
        frames_cut(conn, framer_resume(&conn->in, take_frame, conn));
    size_t sum = 0;
    /* What TLS has read from the socket already is finished in any case: no event would remind us of it. */
    for (bool more = true; (more && sum < max_bytes) || conn_tls_has_input(conn);) {
        if (conn->state != CONN_OPEN || conn->in.stopped || conn->paused || conn->draining)
            break;
        more = read_some(conn, max_bytes, &sum);
        if (conn->sealed.bytes > 0) /* TLS may have answered by itself */
            conn_queued(conn);
    }
    return sum;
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
    loop_ensure_thread(conn->net->loop);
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

void conn_await_writable(struct conn *conn, bool wanted)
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

void conn_write_out(struct conn *conn)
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
            (void)conn_weigh(conn);
            sum += (size_t)n;
        }
        if (n < 0 || (size_t)n < want) {
            conn_await_writable(conn, true);
            return;
        }
    }
    conn_await_writable(conn, false);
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
        conn_write_out(conn);
}

void net_write_dirty(void *state)
{
    struct net *net = state;
    net->priority.last_turn_reads = net->priority.turn_reads;
    net->priority.turn_reads = 0;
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

void conn_queued(struct conn *conn)
{
    if (conn_waiting_bytes(conn) > conn->limits.out_max_bytes) {
        LOG_WARN_EVERY(CONN_LOG_EVERY_MS, "peer does not read", "peer=%s waiting_bytes=%zu max=%u",
                       conn->peer_text, conn_waiting_bytes(conn), conn->limits.out_max_bytes);
        conn_end(conn, ERR_BUSY);
        return;
    }
    if (!conn_weigh(conn)) {
        conn_holds_too_much(conn);
        return;
    }
    if (conn->dirty || conn->awaits_writable || conn->state != CONN_OPEN)
        return;
    /* Only the first write of a turn pays for the check. */
    loop_ensure_thread(conn->net->loop);
    conn->dirty = true;
    TAILQ_INSERT_TAIL(&conn->net->dirty, conn, dirty_link);
}

void conn_write(struct conn *conn, const void *data, size_t len)
{
    if (!takes_output(conn))
        return;
    outq_copy(&conn->out, data, len);
    conn_queued(conn);
}

void conn_write_buf(struct conn *conn, struct buf *b)
{
    if (!takes_output(conn)) {
        buf_unref(b);
        return;
    }
    outq_ref(&conn->out, b, 0, b->len);
    conn_queued(conn);
}

void conn_write_slice(struct conn *conn, struct buf *b, size_t offset, size_t len)
{
    if (!takes_output(conn))
        return;
    outq_ref(&conn->out, buf_ref(b), offset, len);
    conn_queued(conn);
}

void conn_write_queue(struct conn *conn, struct outq *q)
{
    if (!takes_output(conn)) {
        outq_release(q);
        return;
    }
    outq_move(&conn->out, q);
    conn_queued(conn);
}

bool conn_has_thread(const struct conn *conn)
{
    return conn->stand_in;
}

/* The limits are checked once in a turn, and not after the task is queued: closing would move its data. */
void *conn_submit(struct conn *conn, conn_task_fn task, size_t len)
{
    if (!conn->dirty && takes_output(conn))
        conn_queued(conn);
    return takes_output(conn) ? conn->stand_in->ops->submit(conn, task, len) : NULL;
}

void conn_pass_up(struct conn *socket, struct str head, struct str rest)
{
    socket->carried->pass_up(socket, head, rest);
}

void conn_close_after_write(struct conn *conn)
{
    if (conn->state == CONN_CLOSED || conn->draining)
        return;
    loop_ensure_thread(conn->net->loop);
    conn->draining = true;
    conn->drain_ms = loop_now_ms(conn->net->loop);
    if (conn->state != CONN_OPEN)
        return;
    if (conn->stand_in) {
        conn->stand_in->ops->steer(conn);
        return;
    }
    event_del(&conn->ev_read);
    conn_arm_deadline(conn);
    if (conn_waiting_bytes(conn) == 0)
        conn_write_out(conn);
}
