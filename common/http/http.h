/*
 * http.h - a table of pages on http_server.h: health, metrics, status for the console. GET and HEAD only.
 *
 * Answers are made on the loop from what is in memory, so handlers must be quick. Header and body sizes,
 * connections and waiting are limited.
 */
#ifndef COMMON_HTTP_H
#define COMMON_HTTP_H

#include "common/http/http_server.h"

#define HTTP_BODY_OUT_MAX_BYTES (16u * 1024 * 1024) /* an answer longer than this becomes status 500 */

struct http_query;

/* Value of a parameter of the query, percent-decoded; {NULL, 0} when absent. Lent for the handler call. */
struct str http_param(const struct http_query *query, const char *name);

struct http_answer {
    int status;       /* 200 at first */
    const char *type; /* static text; "text/plain; charset=utf-8" at first */
    struct bld body;
    struct http_exchange *exchange; /* private */
};
/* Instead of all that was written so far. */
void http_refuse(struct http_answer *answer, int status, const char *why);
/* An answer is sent when its handler returns, unless it is postponed. Then finish it before http_close. */
struct http_answer http_postpone(struct http_answer *answer);
void http_finish(struct http_answer *answer);

struct http_route {
    const char *path; /* exact, e.g. "/metrics" */
    void (*fn)(void *user, const struct http_query *query, struct http_answer *answer);
};

#define HTTP_LIMITS_DEFAULT(tls_settings) ((struct http_limits){8192, 0, 64, 10000, tls_settings})

/* Serve `routes` on host:port (host NULL = all addresses, port 0 = any). routes and user must outlive. */
int http_open(struct loop *loop, const char *host, uint16_t port, const struct http_route *routes,
              uint32_t count, void *user, const struct http_limits *limits, struct http **out,
              struct err *err) MUSTCHECK;

#endif
