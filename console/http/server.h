/*
 * server.h - the console's port. On the loop's thread.
 *
 *   a probe's path   /metrics and the like: for machines, under any host name and without login
 *   a file's path    that file (assets.h)
 *   /api/v1/...      an endpoint, if the user's role allows
 *   all else         index.html, whose script draws the page that the address names
 */
#ifndef CONSOLE_HTTP_SERVER_H
#define CONSOLE_HTTP_SERVER_H

#include "common/rpc/namesrv_list.h"
#include "console/http/logins.h"

/* All of it must outlive the server. Both tables end with a zeroed row. */
struct server_parts {
    struct loop *loop;
    const struct settings *settings;
    struct logins *logins;
    const struct endpoint *endpoints, *probes;
    struct console *console;      /* only handed on to the steps */
    struct namesrv_list *namesrv; /* the same */
};

struct server_figures {
    uint64_t requests, refused, failed; /* since the start: all, those with 401, 403 or 429, those with 5xx */
    uint64_t connections, streams, on_workers;
};

struct server;
int server_open(const struct server_parts *parts, struct server **out, struct err *err) MUSTCHECK;
/* Lets running requests end first; the loop turns inside. NULL is allowed. */
void server_close(struct server *server);
/* The step of GET /events. */
void server_stream(struct server *server, struct api_request *rq);
struct server_figures server_figures(struct server *server);

#endif
