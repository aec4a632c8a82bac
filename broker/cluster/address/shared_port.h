/*
 * shared_port.h - keeps two groups from sharing one port.
 *
 * With SO_REUSEPORT the kernel lets any process of the same user listen on a port, and deals connections out among
 * them. A replica of another group would store messages in the wrong log. So each replica binds an abstract Unix socket
 * whose name says port and group. Those names are per network namespace, as ports are, and go with their process.
 */
#ifndef BROKER_SHARED_PORT_H
#define BROKER_SHARED_PORT_H

#include "broker/pipeline/config/settings.h"

/* The claim lasts until *fd is closed. ERR_LOCKED: another group has this port at the same listenHost. ERR_IO. */
int shared_port_claim(const struct settings *s, uint16_t port, int *fd, struct err *err) MUSTCHECK;

#endif
