/*
 * listen.h - a listening TCP socket with the settings and the error texts all our doors share. Used by
 * listener.c and http_server.c.
 */
#ifndef COMMON_LISTEN_H
#define COMMON_LISTEN_H

#include <stdint.h>

#include "common/base/err.h"

/* host: numeric, a name (looked up now, so at start only), or NULL for all addresses, of IPv6 too if the kernel has
 * it; port 0: any. *fd is nonblocking and close-on-exec, *bound_port what it really got. ERR_INVALID, ERR_LOCKED (port
 * in use), ERR_IO with a text that names address and cause. */
int listen_socket(const char *host, uint16_t port, int *fd, uint16_t *bound_port, struct err *err) MUSTCHECK;

enum listen_option {
    LISTEN_SHARED = 1u << 0,         /* other processes of this user may listen there too (SO_REUSEPORT) */
    LISTEN_ABSENT_ADDRESS = 1u << 1, /* the machine need not have the address yet */
    LISTEN_RESETS = 1u << 2,         /* its connections end with a reset, also when the process is killed */
};
/* listen_socket in two steps. Between them the port is taken, but no connection comes to this socket. */
int listen_bind(const char *host, uint16_t port, unsigned options, int *fd, struct err *err) MUSTCHECK;
int listen_begin(int fd, uint16_t port, struct err *err) MUSTCHECK;

#endif
