/*
 * http_server.c - see http_server.h.
 *
 * evhttp 2.1 neither limits its connections nor tells when one goes. So this file makes their bufferevents
 * and remembers their addresses: one that evhttp has freed no longer has an event in the loop and leaves the
 * list at the next sweep. (A reference to it would keep its events beyond the close of the socket, and libevent
 * would then not watch the next connection that gets the same descriptor.) When the list is full it is swept;
 * when it stays full the listening socket is disabled and a timer sweeps until there is room.
 *
 * A connection whose request awaits its reply is neither read nor written, so evhttp cannot find a reason to free it.
 */
#include "common/http_server.h"

#include <event2/buffer.h>
#include <event2/bufferevent.h>
#include <event2/event.h>
#include <event2/http.h>
#include <event2/keyvalq_struct.h>
#include <event2/listener.h>
#include <netinet/tcp.h>
#include <stdio.h>

#include "common/listen.h"
#include "common/log.h"
#include "common/loop_internal.h"
#include "common/mem.h"

#define HTTP_PAUSE_MS       100u
#define HTTP_LOG_EVERY_MS   1000u
#define STREAM_SOCKET_BYTES 32768 /* left alone, the kernel keeps megabytes of old news for a slow reader */

struct client {
    struct bufferevent *bev; /* perhaps gone already: followed only while libevent calls about it */
    const struct evbuffer *input;
    size_t held_bytes; /* of its present request and reply */
    bool awaits_reply, alive;
};

struct http {
    struct loop *loop;
    struct evhttp *evhttp;
    struct evconnlistener *listener;
    http_handler *handle;
    void *user;
    bool owns_user;
    struct http_limits limits;
    struct client *clients;
    uint32_t conns;
    uint16_t port;
    struct timer pause; /* no room or no descriptors left: accepting rests */
    struct http *next;  /* in `servers` */
};

/* Those of this thread, for on_accept_error: evhttp takes the listener's one argument for itself. */
static _Thread_local struct http *servers;

/* ---- connections ---- */

static struct client *client_of(struct http *http, const void *bev)
{
    for (uint32_t i = 0; i < http->conns; i++)
        if (http->clients[i].bev == bev)
            return &http->clients[i];
    return NULL;
}

/* A bufferevent is the argument of its events. */
static int note_alive(const struct event_base *base, const struct event *ev, void *arg)
{
    (void)base;
    struct client *c = client_of(arg, event_get_callback_arg(ev));
    if (c)
        c->alive = true;
    return 0;
}

static void sweep(struct http *http)
{
    if (http->conns == 0)
        return;
    for (uint32_t i = 0; i < http->conns; i++)
        http->clients[i].alive = http->clients[i].awaits_reply;
    (void)event_base_foreach_event(loop_base(http->loop), note_alive, http);
    uint32_t kept = 0;
    for (uint32_t i = 0; i < http->conns; i++)
        if (http->clients[i].alive)
            http->clients[kept++] = http->clients[i];
    http->conns = kept;
}

static bool holds_too_much(const struct http *http)
{
    size_t bytes = 0;
    for (uint32_t i = 0; i < http->conns; i++)
        bytes += http->clients[i].held_bytes;
    return bytes > HTTP_HELD_MAX_BYTES;
}

/* evhttp is in the middle of its work, so the socket is only shut: evhttp meets its end and cleans up. `c` may move. */
static void hold(struct http *http, struct client *c, size_t bytes)
{
    c->held_bytes += bytes;
    if (c->held_bytes <= HTTP_HELD_MAX_BYTES / http->limits.conns_max || !holds_too_much(http))
        return;
    int fd = bufferevent_getfd(c->bev);
    sweep(http);
    if (!holds_too_much(http))
        return;
    LOG_WARN_EVERY(HTTP_LOG_EVERY_MS, "HTTP client cut off", "port=%u held_max_bytes=%u", http->port,
                   HTTP_HELD_MAX_BYTES);
    /* Close with a reset: a sender who waits for room in our window would not notice a polite end for a minute. */
    (void)setsockopt(fd, SOL_SOCKET, SO_LINGER, &(struct linger){.l_onoff = 1}, sizeof(struct linger));
    (void)shutdown(fd, SHUT_RDWR);
}

static void on_input(struct evbuffer *input, const struct evbuffer_cb_info *info, void *arg)
{
    struct http *http = arg;
    for (uint32_t i = 0; info->n_added > 0 && i < http->conns; i++)
        if (http->clients[i].input == input) {
            hold(http, &http->clients[i], info->n_added);
            return;
        }
}

/* A new connection may have an address of one that has gone. */
static void remember(struct http *http, struct bufferevent *bev)
{
    struct evbuffer *input = bufferevent_get_input(bev);
    for (uint32_t i = http->conns; i-- > 0;)
        if (http->clients[i].bev == bev || http->clients[i].input == input)
            http->clients[i] = http->clients[--http->conns];
    ENSURE(http->conns < http->limits.conns_max);
    http->clients[http->conns++] = (struct client){.bev = bev, .input = input};
    ENSURE(evbuffer_add_cb(input, on_input, http));
}

static void rest(struct http *http, uint32_t ms)
{
    evconnlistener_disable(http->listener);
    timer_start(&http->pause, ms);
}

static void accept_if_room(void *arg)
{
    struct http *http = arg;
    if (http_conns(http) < http->limits.conns_max)
        evconnlistener_enable(http->listener);
    else
        rest(http, HTTP_PAUSE_MS);
}

/* A connection was accepted; evhttp puts its socket into what is returned. The socket is closed together with
 * that: evhttp itself would close it one step before its events are taken out of the loop, and what is accepted
 * in between could get the descriptor. */
static struct bufferevent *on_accepted(struct event_base *base, void *arg)
{
    struct http *http = arg;
    loop_woke(http->loop);
    struct bufferevent *bev = bufferevent_socket_new(base, -1, BEV_OPT_CLOSE_ON_FREE);
    ENSURE(bev);
    remember(http, bev);
    /* No sweep here: evhttp has not yet given this connection its events, so it would look as if it had gone. */
    if (http->conns == http->limits.conns_max)
        rest(http, 0);
    return bev;
}

static void on_accept_error(struct evconnlistener *listener, void *evhttp)
{
    (void)evhttp;
    struct http *http = servers;
    while (http->listener != listener)
        http = http->next;
    loop_woke(http->loop);
    LOG_WARN_EVERY(HTTP_LOG_EVERY_MS, "accepting rests", "port=%u cause=\"%s\" pause_ms=%u", http->port,
                   evutil_socket_error_to_string(EVUTIL_SOCKET_ERROR()), HTTP_PAUSE_MS);
    rest(http, HTTP_PAUSE_MS);
}

/* ---- exchanges ---- */

static struct bufferevent *bev_of(struct evhttp_request *req)
{
    return evhttp_connection_get_bufferevent(evhttp_request_get_connection(req));
}

static void set_awaits_reply(struct http_exchange *x, bool awaits)
{
    struct client *c = client_of(x->http, bev_of(x->req));
    if (c)
        c->awaits_reply = awaits;
}

static union addr peer_of(struct evhttp_request *req)
{
    char *host;
    uint16_t port;
    evhttp_connection_get_peer(evhttp_request_get_connection(req), &host, &port);
    union addr peer;
    if (!addr_numeric(host, 0, &peer))
        ENSURE(addr_numeric(NULL, 0, &peer));
    addr_unmap(&peer);
    return peer;
}

static void on_request(struct evhttp_request *req, void *arg)
{
    struct http *http = arg;
    loop_woke(http->loop);
    struct evbuffer *body = evhttp_request_get_input_buffer(req);
    const char *target = evhttp_request_get_uri(req);
    struct http_exchange *x = mem_new(1, sizeof *x);
    *x = (struct http_exchange){
        .is_post = evhttp_request_get_command(req) == EVHTTP_REQ_POST,
        .target = target,
        .path = {target, strcspn(target, "?")},
        .body = {(const char *)evbuffer_pullup(body, -1), evbuffer_get_length(body)},
        .peer = peer_of(req),
        .http = http,
        .req = req,
    };
    bufferevent_disable(bev_of(req), EV_READ | EV_WRITE);
    set_awaits_reply(x, true);
    http->handle(http->user, x);
}

struct str http_header(const struct http_exchange *x, const char *name)
{
    const char *last = NULL;
    for (struct evkeyval *h = evhttp_request_get_input_headers(x->req)->tqh_first; h; h = h->next.tqe_next)
        if (evutil_ascii_strcasecmp(h->key, name) == 0)
            last = h->value;
    return str_of(last);
}

void http_add_header(struct http_exchange *x, const char *name, const char *value)
{
    evhttp_add_header(evhttp_request_get_output_headers(x->req), name, value);
}

static void body_written(const void *data, size_t len, void *arg)
{
    (void)data, (void)len;
    buf_unref(arg);
}

static void on_replied(struct evhttp_request *req, void *arg)
{
    struct client *c = client_of(arg, bev_of(req));
    if (c)
        c->held_bytes = evbuffer_get_length(c->input);
}

void http_reply(struct http_exchange *x, int status, const char *type, struct buf *body)
{
    uint32_t len = body ? body->len : 0;
    char length[16];
    snprintf(length, sizeof length, "%u", len);
    http_add_header(x, "Content-Type", type);
    if (status != HTTP_NOTMODIFIED)
        http_add_header(x, "Content-Length", length);
    if (evhttp_request_get_command(x->req) == EVHTTP_REQ_HEAD || len == 0)
        buf_unref(body);
    else if (evbuffer_add_reference(evhttp_request_get_output_buffer(x->req), body->data, len, body_written,
                                    body) != 0)
        fatal("out of memory for an HTTP answer");
    struct client *c = client_of(x->http, bev_of(x->req));
    if (c)
        hold(x->http, c, len);
    set_awaits_reply(x, false);
    evhttp_request_set_on_complete_cb(x->req, on_replied, x->http);
    evhttp_send_reply(x->req, status, NULL, NULL);
    free(x);
}

/* ---- streams ---- */

/* When a connection fails, evhttp takes an unfinished request off it and leaves that to us. */
static void on_stream_closed(struct evhttp_connection *conn, void *arg)
{
    (void)conn;
    struct http_exchange *x = arg;
    loop_woke(x->http->loop);
    x->on_gone(x->arg);
    if (!evhttp_request_get_connection(x->req))
        evhttp_request_free(x->req);
    free(x);
}

void http_stream_begin(struct http_exchange *x, const char *type, void (*on_gone)(void *arg), void *arg)
{
    x->on_gone = on_gone;
    x->arg = arg;
    http_add_header(x, "Content-Type", type);
    evhttp_send_reply_start(x->req, HTTP_OK, NULL);
    evhttp_connection_set_closecb(evhttp_request_get_connection(x->req), on_stream_closed, x);
    /* The client has nothing more to say, for as long as it likes. We read only to see it leave. */
    struct bufferevent *bev = bev_of(x->req);
    bufferevent_set_timeouts(bev, NULL, &(struct timeval){.tv_sec = x->http->limits.timeout_ms / 1000});
    bufferevent_enable(bev, EV_READ);
    set_awaits_reply(x, false);
    (void)setsockopt(bufferevent_getfd(bev), SOL_SOCKET, SO_SNDBUF, &(int){STREAM_SOCKET_BYTES}, sizeof(int));
}

void http_stream_write(struct http_exchange *x, struct str bytes)
{
    struct evbuffer *chunk = evbuffer_new();
    if (!chunk || evbuffer_add(chunk, bytes.p, bytes.len) != 0)
        fatal("out of memory for an HTTP stream");
    evhttp_send_reply_chunk(x->req, chunk);
    evbuffer_free(chunk);
}

bool http_stream_is_behind(const struct http_exchange *x)
{
    return evbuffer_get_length(bufferevent_get_output(bev_of(x->req))) > 0;
}

void http_stream_end(struct http_exchange *x)
{
    evhttp_connection_set_closecb(evhttp_request_get_connection(x->req), NULL, NULL);
    evhttp_add_header(evhttp_request_get_output_headers(x->req), "Connection", "close");
    evhttp_send_reply_end(x->req);
    free(x);
}

/* ---- the server ---- */

static void start_evhttp(struct http *http, int fd)
{
    struct event_base *base = loop_base(http->loop);
    const struct http_limits *limits = &http->limits;
    /* Accepted sockets inherit this. Without it, the tail of a reply waits 40 ms for an acknowledgement. */
    (void)setsockopt(fd, IPPROTO_TCP, TCP_NODELAY, &(int){1}, sizeof(int));
    http->evhttp = evhttp_new(base);
    http->listener =
        evconnlistener_new(base, NULL, NULL, LEV_OPT_CLOSE_ON_FREE | LEV_OPT_CLOSE_ON_EXEC, 0, fd);
    ENSURE(http->evhttp && http->listener);
    ENSURE(evhttp_bind_listener(http->evhttp, http->listener));
    evconnlistener_set_error_cb(http->listener, on_accept_error);
    evhttp_set_allowed_methods(http->evhttp, EVHTTP_REQ_GET | EVHTTP_REQ_HEAD |
                                                 (limits->body_max_bytes > 0 ? EVHTTP_REQ_POST : 0));
    evhttp_set_max_headers_size(http->evhttp, limits->header_max_bytes);
    evhttp_set_max_body_size(http->evhttp, limits->body_max_bytes);
    evhttp_set_timeout(http->evhttp, (int)(limits->timeout_ms / 1000));
    evhttp_set_bevcb(http->evhttp, on_accepted, http);
    evhttp_set_gencb(http->evhttp, on_request, http);
}

int http_serve(struct loop *loop, const char *host, uint16_t port, http_handler *handle, void *user,
               const struct http_limits *limits, struct http **out, struct err *err)
{
    *out = NULL;
    int fd;
    int rc = listen_socket(host, port, &fd, &port, err);
    if (rc != 0)
        return rc;
    struct http *http = mem_new(1, sizeof *http);
    *http = (struct http){
        .loop = loop, .handle = handle, .user = user, .limits = *limits, .port = port, .next = servers};
    http->clients = mem_new(limits->conns_max, sizeof *http->clients);
    timer_init(&http->pause, loop, accept_if_room, http);
    start_evhttp(http, fd);
    *out = servers = http;
    return 0;
}

uint16_t http_port(const struct http *http)
{
    return http->port;
}

uint32_t http_conns(struct http *http)
{
    sweep(http);
    return http->conns;
}

void http_own_user(struct http *http)
{
    http->owns_user = true;
}

void http_close(struct http *http)
{
    if (!http)
        return;
    struct http **link = &servers;
    while (*link != http)
        link = &(*link)->next;
    *link = http->next;
    timer_release(&http->pause);
    evhttp_free(http->evhttp);
    if (http->owns_user)
        free(http->user);
    free(http->clients);
    free(http);
}
