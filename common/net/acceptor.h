/*
 * acceptor.h - a network thread that accepts connections and shakes hands. For each listener of the program it has an
 * ordinary listener of its own on the same socket. A connection leaves at the moment it would be open, so the thread
 * never sees a frame. For net_threads.c.
 *
 * All acceptors watch the socket. One that is busy with handshakes comes late, so the idle ones take the next.
 */
#ifndef COMMON_ACCEPTOR_H
#define COMMON_ACCEPTOR_H

#include "common/net/conn_internal.h"

struct acceptor;

/* On the program's loop: `conn`, which has left its loop (conn_leave), is the callee's now. It may come after
 * acceptor_unlisten, and inside acceptor_free. */
typedef void (*arrival_fn)(struct listener *l, struct conn *conn);

/* All of these on the program's loop. */
struct acceptor *acceptor_start(struct loop *loop, arrival_fn on_arrival);
/* `l` must stay until acceptor_free. It is one of `sharers` acceptors, which share the limit on handshakes. */
void acceptor_listen(struct acceptor *a, struct listener *l, uint32_t sharers);
/* Soon it accepts no more for `l`, and closes the connections that are not open yet. */
void acceptor_unlisten(struct acceptor *a, struct listener *l);
/* As side_loop_free; after acceptor_unlisten for each listener. */
void acceptor_free(struct acceptor *a);

#endif
