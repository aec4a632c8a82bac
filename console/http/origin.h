/*
 * origin.h - what the headers of a request tell about where it comes from. A page of another site can make a user's
 * browser send requests to the console; these checks refuse them. No state.
 */
#ifndef CONSOLE_HTTP_ORIGIN_H
#define CONSOLE_HTTP_ORIGIN_H

#include "common/http/http_server.h"
#include "console/http/request.h"

/* False: Host, Origin or Content-Type of rq->exchange are not those of our own pages, and the problem is replied. */
bool origin_is_allowed(const struct settings *settings, struct api_request *rq);
/* Tells the browser to run our own scripts only, and to show us in no frame. */
void origin_add_headers(struct http_exchange *x);
bool origin_is_proxy(const struct settings *settings, const struct http_exchange *x);
/* The peer, or whom a trusted proxy speaks for; with port 0. */
union addr origin_client(const struct settings *settings, const struct http_exchange *x);

#endif
