/*
 * http_tls.h - a thread that speaks TLS for an HTTP port, as a proxy in front of it would.
 *
 *     client <-- TLS, the accepted socket --> thread <-- clear text, a socket pair --> evhttp on the loop
 *
 * A handshake costs about a millisecond of CPU and any stranger may ask for one, so none is done on the loop, which has
 * heartbeats to send. The limits of time and size stay with evhttp: to it a slow handshake is a silent client.
 *
 * For http_server.c, on its loop.
 */
#ifndef COMMON_HTTP_TLS_H
#define COMMON_HTTP_TLS_H

#include "common/tls/tls.h"

/* Takes over the reference to `tls`. conns_max: the most that the port has open at a time. linger_ms: when the port has
 * closed a connection, its client has so long to take the rest. */
struct http_tls *http_tls_new(struct tls *tls, uint32_t conns_max, uint32_t linger_ms);
/* Drops all connections. NULL is allowed. */
void http_tls_free(struct http_tls *t);

/* `fd` is an accepted socket of which nothing has been read, and which no loop watches just now. The thread gets the
 * socket, and from now on the same number is our end of the clear text. False: no descriptors are left; close it. */
bool http_tls_take(struct http_tls *t, int fd) MUSTCHECK;

#endif
