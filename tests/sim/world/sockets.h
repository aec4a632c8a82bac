/*
 * sockets.h - the connections between clients and replicas. A replica sees them through common/net/conn.h, for which
 * sockets.c stands in, and serves them with the broker's own hooks or those of grpc_transport.h. What a process writes
 * while it dies is lost.
 */
#ifndef TESTS_SIM_SOCKETS_H
#define TESTS_SIM_SOCKETS_H

#include "common/base/buf.h"
#include "tests/sim/world/world.h"

struct conn;
struct conn_ops;

/* Gets a frame, which is lent; or NULL when the connection has ended, and must not be used again. */
typedef void (*socket_fn)(void *arg, const struct buf *frame);

struct sockets *sockets_new(struct world *w);
void sockets_free(struct sockets *s);

/* The replica must be alive, and serves the connection with `ops`. */
struct conn *socket_open(struct sockets *s, struct replica *r, const struct conn_ops *ops, socket_fn fn,
                         void *arg);
/* Takes over the frame. */
void socket_send(struct conn *c, struct buf *frame);
/* The client hears nothing more. What it has sent still arrives. */
void socket_close(struct conn *c);

/* This process ends: its connections are closed inside the call, and their clients hear of it later. */
void sockets_on_end(struct sockets *s, const struct replica *r);

#endif
