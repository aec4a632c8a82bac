/* conn_tls.c - see conn_tls.h. */
#include "common/net/conn_tls.h"

#include <errno.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/log.h"
#include "common/tls/tls_stream.h"

#define CONN_HANDSHAKE_MS_DEFAULT 10000u
#define CONN_SEALED_BYTES         (256u * 1024) /* encrypted ahead of the socket */
#define CONN_LAST_VECTORS         4
#define CONN_TLS_LOG_EVERY_MS     1000u

static bool is_failure(ssize_t n)
{
    return n < 0 && errno != EAGAIN && errno != EINTR;
}

/* read(2) into the stream. */
static ssize_t feed(struct conn *conn)
{
    ssize_t n = read(conn->fd, conn->net->sealed_scratch, sizeof conn->net->sealed_scratch);
    if (n > 0)
        tls_stream_feed(conn->stream, conn->net->sealed_scratch, (size_t)n);
    return n;
}

/* ---- the handshake ---- */

void conn_tls_call(struct conn *conn, const char *host)
{
    conn->stream = tls_stream_new(conn->limits.tls, host, &conn->sealed);
}

uint64_t conn_tls_deadline_ms(const struct conn *conn)
{
    const struct conn_limits *limits = &conn->limits;
    const struct tls_options *options = tls_options_of(limits->tls);
    /* A client that has said nothing yet may be a plain one, which may be idle. */
    if (!conn->stream && options->permissive && limits->idle_ms > 0)
        return conn->born_ms + limits->idle_ms;
    if (limits->handshake_ms > 0)
        return conn->born_ms + limits->handshake_ms;
    return conn->born_ms + (options->server ? CONN_HANDSHAKE_MS_DEFAULT : limits->connect_ms);
}

static int refuse_plain(struct conn *conn)
{
    tls_count(conn->limits.tls, TLS_PLAIN_REFUSED);
    LOG_WARN_EVERY(CONN_TLS_LOG_EVERY_MS, "connection refused", "peer=%s use=%s cause=\"%s\"",
                   conn->peer_text, tls_options_of(conn->limits.tls)->use,
                   "the peer does not speak TLS, which this port enforces");
    uint8_t *bytes = conn->net->scratch;
    ssize_t n = conn->limits.answer_plain ? read(conn->fd, bytes, sizeof conn->net->scratch) : 0;
    struct buf *answer = n > 0 ? conn->limits.answer_plain(bytes, (size_t)n) : NULL;
    if (answer)
        outq_ref(&conn->out, answer, 0, answer->len);
    return ERR_NO_PERMISSION;
}

/* An accepted connection gets its stream only when its first byte says TLS: a silent one costs no more than before.
 * Returns as conn_tls_shake, but 0 also when the handshake can begin. */
static int look_at_first_byte(struct conn *conn)
{
    uint8_t first;
    ssize_t n = recv(conn->fd, &first, 1, MSG_PEEK);
    if (n <= 0)
        return n == 0 || is_failure(n) ? ERR_CLOSED : ERR_AGAIN;
    bool permissive = tls_options_of(conn->limits.tls)->permissive;
    if (first != TLS_FIRST_BYTE && !permissive)
        return refuse_plain(conn);
    if (first != TLS_FIRST_BYTE) {
        tls_count(conn->limits.tls, TLS_PLAIN_SERVED);
        return 0;
    }
    if (permissive)
        conn->born_ms = loop_now_ms(conn->net->loop);
    conn->stream = tls_stream_new(conn->limits.tls, NULL, &conn->sealed);
    return 0;
}

int conn_tls_shake(struct conn *conn)
{
    if (!conn->stream) {
        int rc = look_at_first_byte(conn);
        if (rc != 0 || !conn->stream)
            return rc;
    }
    ssize_t n = feed(conn);
    if (n == 0 || is_failure(n)) {
        conn->cause = conn->listener
                          ? "the peer closed the connection in the TLS handshake"
                          : "the peer closed the connection in the TLS handshake; does it speak TLS?";
        return ERR_IO;
    }
    int rc = tls_stream_shake(conn->stream);
    if (rc == ERR_IO)
        conn->cause = tls_stream_cause(conn->stream);
    if (rc != 0)
        return rc;
    tls_count(conn->limits.tls, TLS_HANDSHAKE_DONE);
    conn->is_tls = true;
    conn->peer_names = tls_stream_peer_names(conn->stream);
    return 0;
}

/* ---- data ---- */

bool conn_tls_has_input(const struct conn *conn)
{
    return conn->stream && tls_stream_has_input(conn->stream);
}

size_t conn_tls_held_bytes(const struct conn *conn)
{
    return tls_stream_held_bytes(conn->stream);
}

/* A peer that closes its socket without a goodbye counts as closed in good order, as Go's and Node's clients do that.
 * Whoever cuts the connection so gains nothing: a frame says how long it is, and a part of one is never handed out. */
ssize_t conn_tls_read(struct conn *conn, uint8_t *dst, size_t room)
{
    if (!tls_stream_has_input(conn->stream)) {
        ssize_t n = feed(conn);
        if (n <= 0)
            return n;
    }
    size_t n;
    int rc = tls_stream_read(conn->stream, dst, room, &n);
    if (rc == 0 || rc == ERR_CLOSED)
        return (ssize_t)n;
    if (rc == ERR_IO)
        conn->cause = tls_stream_cause(conn->stream);
    errno = rc == ERR_IO ? EPROTO : EAGAIN;
    return -1;
}

int conn_tls_seal(struct conn *conn)
{
    if (conn->state != CONN_OPEN || conn->sealed.bytes > 0)
        return 0;
    if (tls_stream_write(conn->stream, &conn->out, CONN_SEALED_BYTES) != 0) {
        conn->cause = tls_stream_cause(conn->stream);
        return ERR_IO;
    }
    if (conn->draining && conn->out.bytes == 0)
        tls_stream_goodbye(conn->stream);
    return 0;
}

/* ---- the end ---- */

/* An alert tells the peer what it did wrong. If the socket does not take it at once, it is lost. */
static void send_last_words(struct conn *conn)
{
    struct iovec iov[CONN_LAST_VECTORS];
    size_t sum;
    struct msghdr out = {.msg_iov = iov};
    out.msg_iovlen = (size_t)outq_vectors(&conn->sealed, iov, CONN_LAST_VECTORS, &sum);
    if (sum > 0)
        (void)sendmsg(conn->fd, &out, MSG_NOSIGNAL);
}

void conn_tls_end(struct conn *conn, int why)
{
    if (!conn->stream)
        return;
    const char *use = tls_options_of(conn->limits.tls)->use,
               *cause = conn->cause ? conn->cause : err_text(why);
    bool handshake_failed = conn->state == CONN_HANDSHAKING && why != 0;
    if (handshake_failed)
        tls_count(conn->limits.tls, TLS_HANDSHAKE_FAILED);
    /* Whoever made a connection hears the cause in on_close; of an accepted one, only the log does. */
    if (conn->listener && handshake_failed)
        LOG_WARN_EVERY(CONN_TLS_LOG_EVERY_MS, "TLS handshake failed", "peer=%s use=%s cause=\"%s\"",
                       conn->peer_text, use, cause);
    else if (conn->listener && tls_stream_cause(conn->stream))
        LOG_WARN_EVERY(CONN_TLS_LOG_EVERY_MS, "TLS record refused", "peer=%s use=%s cause=\"%s\"",
                       conn->peer_text, use, cause);
    conn->tls_failed = tls_stream_cause(conn->stream);
    /* A peer that has just closed its socket waits for no goodbye, which is a third of what an end costs. One that has
     * said goodbye may wait for ours; its stream still has that to tell. */
    if (why != ERR_CLOSED || tls_stream_has_input(conn->stream))
        tls_stream_goodbye(conn->stream);
    send_last_words(conn);
    tls_stream_free(conn->stream);
    conn->stream = NULL;
    outq_release(&conn->sealed);
}
