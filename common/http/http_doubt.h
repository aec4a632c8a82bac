/*
 * http_doubt.h - requests that evhttp accepts, but that a proxy in front of us may have read in another way.
 *
 * If the two disagree about where a request ends, a client can hide a second request in the body of the first, with
 * headers that the proxy never saw: "X-Forwarded-User: admin". So only the plainest form is served. For http_server.c.
 */
#ifndef COMMON_HTTP_DOUBT_H
#define COMMON_HTTP_DOUBT_H

struct evhttp_request;

/* NULL: there is no doubt. Else a static sentence for the client. */
const char *http_doubt(struct evhttp_request *req);

#endif
