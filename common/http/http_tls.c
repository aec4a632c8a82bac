/* http_tls.c - see http_tls.h. The loop and the thread share nothing but a pipe, which carries pairs of descriptors. */
#include "common/http/http_tls.h"

#include <errno.h>
#include <fcntl.h>
#include <netinet/in.h>
#include <netinet/tcp.h>
#include <openssl/err.h>
#include <openssl/ssl.h>
#include <poll.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/mem.h"
#include "common/base/thread.h"

#define CHUNK_BYTES     16384u /* one record of TLS */
#define UNSENT_BYTES    32768  /* left alone, the kernel keeps megabytes of a stream for a slow reader */
#define LINGER_CHECK_MS 250
/* Handshake messages after the handshake. A change of keys is 27 bytes for the client, and work for us. */
#define LATE_MESSAGES_MAX 32u

struct ends {
    int outer; /* to the client */
    int inner; /* to evhttp */
};

/* Read from one end, not yet written to the other. */
struct chunk {
    uint32_t at, len;
    char bytes[CHUNK_BYTES];
};

struct relay {
    struct ends ends;
    SSL *ssl;
    short outer_events, inner_events; /* what it waits for */
    bool has_moved;                   /* bytes in its last step, so there may be more */
    bool is_established, request_has_ended;
    uint32_t late_messages;
    uint64_t give_up_ms; /* 0 until evhttp has closed its end */
    struct chunk request, reply;
};

struct http_tls {
    struct tls *tls;
    uint32_t linger_ms, relays_max;
    int pipe[2];
    pthread_t thread;
    /* the thread's own */
    struct relay **relays;
    uint32_t count;
    struct pollfd *polled; /* two for each relay, then the pipe */
};

/* ---- One connection. Each function returns false when it is over. ---- */

static bool waits_for_client(struct relay *r, int result)
{
    int why = SSL_get_error(r->ssl, result);
    r->outer_events |= why == SSL_ERROR_WANT_WRITE ? POLLOUT : POLLIN;
    return why == SSL_ERROR_WANT_READ || why == SSL_ERROR_WANT_WRITE;
}

static void fill(struct chunk *c, ssize_t len)
{
    c->at = 0;
    c->len = (uint32_t)len;
}

static void drain(struct relay *r, struct chunk *c, ssize_t len)
{
    c->at += (uint32_t)len;
    c->len -= (uint32_t)len;
    r->has_moved = true;
}

/* The reply may still be on its way. */
static bool end_request(struct relay *r)
{
    r->request_has_ended = true;
    (void)shutdown(r->ends.inner, SHUT_WR);
    return true;
}

static bool pass_request(struct relay *r)
{
    struct chunk *c = &r->request;
    if (r->request_has_ended)
        return true;
    if (c->len == 0) {
        int len = SSL_read(r->ssl, c->bytes, sizeof c->bytes);
        if (len <= 0)
            return SSL_get_error(r->ssl, len) == SSL_ERROR_ZERO_RETURN ? end_request(r)
                                                                       : waits_for_client(r, len);
        fill(c, len);
    }
    ssize_t len = send(r->ends.inner, c->bytes + c->at, c->len, MSG_NOSIGNAL);
    if (len > 0)
        drain(r, c, len);
    else if (errno == EAGAIN)
        r->inner_events |= POLLOUT;
    else
        return end_request(r);
    return true;
}

static bool pass_reply(struct relay *r)
{
    struct chunk *c = &r->reply;
    if (c->len == 0) {
        ssize_t len = recv(r->ends.inner, c->bytes, sizeof c->bytes, 0);
        if (len < 0 && errno == EAGAIN) {
            r->inner_events |= POLLIN;
            return true;
        }
        if (len <= 0) {
            (void)SSL_shutdown(r->ssl);
            return false;
        }
        fill(c, len);
    }
    int len = SSL_write(r->ssl, c->bytes + c->at, (int)c->len);
    if (len <= 0)
        return waits_for_client(r, len);
    drain(r, c, len);
    return true;
}

static void on_message(int sent, int version, int type, const void *data, size_t len, SSL *ssl, void *arg)
{
    (void)version, (void)data, (void)len, (void)ssl;
    struct relay *r = arg;
    r->late_messages += r->is_established && !sent && type == SSL3_RT_HANDSHAKE;
}

/* At most one chunk in each direction, so that a busy connection does not keep the others waiting. */
static bool step(struct http_tls *t, struct relay *r)
{
    r->outer_events = r->inner_events = 0;
    r->has_moved = false;
    ERR_clear_error(); /* SSL_get_error would blame this connection for the one before */
    if (!r->is_established) {
        if (r->give_up_ms != 0)
            return false;
        int result = SSL_accept(r->ssl);
        if (result != 1)
            return waits_for_client(r, result);
        r->is_established = true;
        tls_count(t->tls, TLS_HANDSHAKE_DONE);
    }
    return pass_request(r) && pass_reply(r) && r->late_messages <= LATE_MESSAGES_MAX;
}

/* ---- All connections ---- */

static void close_ends(struct ends ends)
{
    close(ends.outer);
    close(ends.inner);
}

/* The last relay takes its place. */
static void end_relay(struct http_tls *t, uint32_t i)
{
    struct relay *r = t->relays[i];
    if (!r->is_established)
        tls_count(t->tls, TLS_HANDSHAKE_FAILED);
    SSL_free(r->ssl);
    close_ends(r->ends);
    explicit_bzero(r, sizeof *r); /* a login has a password in it */
    free(r);
    t->relays[i] = t->relays[--t->count];
}

/* Clients that do not take the rest of their reply must not keep new ones out. */
static bool make_room(struct http_tls *t)
{
    for (uint32_t i = 0; t->count == t->relays_max && i < t->count; i++)
        if (t->relays[i]->give_up_ms != 0)
            end_relay(t, i);
    return t->count < t->relays_max;
}

static void begin_relay(struct http_tls *t, struct ends ends)
{
    if (!make_room(t)) {
        close_ends(ends);
        return;
    }
    struct relay *r = t->relays[t->count++] = mem_new(1, sizeof *r);
    SSL_CTX *context = tls_context(t->tls);
    r->ends = ends;
    r->outer_events = POLLIN;
    r->ssl = SSL_new(context);
    SSL_CTX_free(context);
    if (!r->ssl || !SSL_set_fd(r->ssl, ends.outer))
        fatal("out of memory for a connection with TLS");
    /* Else SSL_read does not return as long as the client sends messages that are no data. */
    SSL_clear_mode(r->ssl, SSL_MODE_AUTO_RETRY);
    SSL_set_msg_callback(r->ssl, on_message);
    SSL_set_msg_callback_arg(r->ssl, r);
    (void)setsockopt(ends.outer, IPPROTO_TCP, TCP_NOTSENT_LOWAT, &(int){UNSENT_BYTES}, sizeof(int));
}

static void await_events(struct http_tls *t)
{
    int wait_ms = -1;
    struct pollfd *p = t->polled;
    for (uint32_t i = 0; i < t->count; i++) {
        const struct relay *r = t->relays[i];
        bool lingers = r->give_up_ms != 0; /* its inner end would report the same hang-up again and again */
        *p++ = (struct pollfd){.fd = r->ends.outer, .events = r->outer_events};
        *p++ = (struct pollfd){.fd = lingers ? -1 : r->ends.inner, .events = r->inner_events};
        if (r->has_moved)
            wait_ms = 0;
        else if (lingers && wait_ms != 0)
            wait_ms = LINGER_CHECK_MS;
    }
    *p++ = (struct pollfd){.fd = t->pipe[0], .events = POLLIN};
    (void)poll(t->polled, (nfds_t)(p - t->polled), wait_ms);
}

static void serve_relays(struct http_tls *t)
{
    uint64_t now_ms = clock_mono_ms();
    for (uint32_t i = t->count; i-- > 0;) {
        struct relay *r = t->relays[i];
        short outer = t->polled[2 * i].revents, inner = t->polled[2 * i + 1].revents;
        if (inner & POLLHUP)
            r->give_up_ms = now_ms + t->linger_ms;
        bool is_lost = (outer & (POLLHUP | POLLERR)) || (r->give_up_ms != 0 && now_ms >= r->give_up_ms);
        if (is_lost || ((outer || inner || r->has_moved) && !step(t, r)))
            end_relay(t, i);
    }
}

static void *run(void *arg)
{
    struct http_tls *t = arg;
    for (;;) {
        struct ends ends;
        ssize_t len = read(t->pipe[0], &ends, sizeof ends);
        if (len == 0)
            break;
        if (len > 0)
            begin_relay(t, ends);
        await_events(t);
        serve_relays(t);
    }
    while (t->count > 0)
        end_relay(t, 0);
    return NULL;
}

/* ---- The loop's side ---- */

struct http_tls *http_tls_new(struct tls *tls, uint32_t conns_max, uint32_t linger_ms)
{
    struct http_tls *t = mem_new(1, sizeof *t);
    *t = (struct http_tls){.tls = tls, .linger_ms = linger_ms, .relays_max = 2 * conns_max};
    t->relays = mem_new(t->relays_max, sizeof *t->relays);
    t->polled = mem_new(2 * t->relays_max + 1, sizeof *t->polled);
    if (pipe2(t->pipe, O_CLOEXEC | O_NONBLOCK) != 0 || thread_start(&t->thread, run, t) != 0)
        fatal("no thread for TLS on the HTTP port");
    (void)pthread_setname_np(t->thread, "https");
    return t;
}

void http_tls_free(struct http_tls *t)
{
    if (!t)
        return;
    close(t->pipe[1]);
    pthread_join(t->thread, NULL);
    close(t->pipe[0]);
    tls_unref(t->tls);
    free(t->relays);
    free(t->polled);
    free(t);
}

bool http_tls_take(struct http_tls *t, int fd)
{
    int pair[2];
    if (socketpair(AF_UNIX, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0, pair) != 0)
        return false;
    struct ends ends = {.outer = fcntl(fd, F_DUPFD_CLOEXEC, 0), .inner = pair[1]};
    bool is_taken = ends.outer >= 0 && dup3(pair[0], fd, O_CLOEXEC) == fd &&
                    write(t->pipe[1], &ends, sizeof ends) == sizeof ends;
    close(pair[0]);
    if (!is_taken)
        close_ends(ends);
    return is_taken;
}
