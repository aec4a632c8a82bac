/*
 * dialing.h - the connections that a broker opens to another group or to the nameserver. It stands in for conn_connect,
 * so common/rpc/caller.c and all above it are the product's.
 *
 * As on TCP, frames keep their order and wait while the network is cut. What was written before a close may therefore
 * arrive long after it. The other group serves such a connection like any client's (sockets.h).
 */
#ifndef TESTS_SIM_DIALING_H
#define TESTS_SIM_DIALING_H

#include "common/base/buf.h"
#include "tests/sim/world/cluster.h"

struct conn;

/* The beginning of each struct conn, whether it was dialed or accepted. */
struct conn_head {
    bool is_dialed;
};

/* conn_write_buf and conn_close, for a connection that was dialed. */
void dialed_write(struct conn *conn, struct buf *frame);
void dialed_close(struct conn *conn);

/* Breaks the connections that this group has opened, and loses what is under way. */
void dialing_reset(struct world *w);
/* Frees what is under way, after all processes have ended. */
void dialing_release(struct sim_cluster *c);

#endif
