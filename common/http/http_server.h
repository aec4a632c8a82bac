/*
 * http_server.h - libevent's evhttp behind one door, with limits: requests, replies now or later, streams.
 * http.h is the short way for a few pages of text. All this happens on the loop's thread; TLS has a thread of its
 * own (http_tls.h). A handler sees no request that is ambiguous (http_doubt.h), or plain where TLS is demanded.
 */
#ifndef COMMON_HTTP_SERVER_H
#define COMMON_HTTP_SERVER_H

#include "common/base/buf.h"
#include "common/net/addr.h"
#include "common/runtime/loop.h"
#include "common/tls/tls_settings.h"

/* Unfinished requests and unread replies of all connections. Beyond it, one that wants more than
 * its share is cut off. */
#define HTTP_HELD_MAX_BYTES (48u * 1024 * 1024)
/* When all connections are in use and another client waits, the oldest one that awaits no reply and is no stream is
 * closed, but not before it is so old. */
#define HTTP_SAFE_MS 1000u

struct http_limits {
    uint32_t header_max_bytes; /* request line and headers */
    uint32_t body_max_bytes;   /* of a POST; 0: only GET and HEAD are allowed */
    uint32_t conns_max;        /* at least 1; see HTTP_SAFE_MS */
    uint32_t timeout_ms;       /* a connection without progress is closed; at least 1000 */
    /* The server's certificate and tls.http.mode, lent for http_serve. NULL: no TLS. */
    const struct tls_settings *tls;
};

/* A request that awaits its reply. It and its texts stay until http_reply or the end of its stream, also when the
 * client leaves before. */
struct http_exchange {
    bool is_post;       /* else GET or HEAD */
    const char *target; /* path and query, not decoded */
    struct str path;    /* the part of it before the '?' */
    struct str body;
    union addr peer; /* with port 0 */
    bool is_tls;

    /* private */
    struct http *http;
    struct evhttp_request *req;
    void (*on_gone)(void *arg);
    void *arg;
};
typedef void http_handler(void *user, struct http_exchange *x);

/* host NULL: all addresses; port 0: any. Errors are those of listen_socket and tls_new. */
int http_serve(struct loop *loop, const char *host, uint16_t port, http_handler *handle, void *user,
               const struct http_limits *limits, struct http **out, struct err *err) MUSTCHECK;
/* The errors that http_serve would have with these settings, without opening a port. */
int http_check_tls(const struct tls_settings *s, struct err *err) MUSTCHECK;
uint16_t http_port(const struct http *http);
uint32_t http_conns(const struct http *http);
/* That of the limits, or fewer if the limit of open files is low (descriptors.h). */
uint32_t http_conns_max(const struct http *http);
/* Nothing but perhaps the probes is served in clear text. */
bool http_demands_tls(const struct http *http);
/* `user` is given to free() by http_close. */
void http_own_user(struct http *http);
/* Connections are dropped. NULL is allowed. Before loop_free, and after every exchange has ended. */
void http_close(struct http *http);

/* A header of the request, with a NUL behind it; {NULL, 0} when absent. Of several the last: a
 * proxy adds its own there. */
struct str http_header(const struct http_exchange *x, const char *name);
/* A header for the reply; the texts are copied. One with a line break in its value is left out. */
void http_add_header(struct http_exchange *x, const char *name, const char *value);
/* Ends the exchange, and takes the reference to `body` (NULL: none). */
void http_reply(struct http_exchange *x, int status, const char *type, struct buf *body);

/* Instead of http_reply, within the handler's call: status 200 and a body without end. When the client leaves, or takes
 * nothing of what is written for timeout_ms, the exchange ends and on_gone is called. */
void http_stream_begin(struct http_exchange *x, const char *type, void (*on_gone)(void *arg), void *arg);
void http_stream_write(struct http_exchange *x, struct str bytes);
/* Some of what was written is still in our memory. Whoever writes on regardless has no bound. */
bool http_stream_is_behind(const struct http_exchange *x);
/* Ends the exchange and closes its connection, without on_gone. */
void http_stream_end(struct http_exchange *x);

#endif
