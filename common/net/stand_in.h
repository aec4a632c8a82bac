/*
 * stand_in.h - the `struct conn` that a program sees when the socket is on a network thread. It has no socket: what
 * the program does with it becomes orders for the thread, and the thread's reports become its on_frame and on_close
 * (carrier.h). On the program's loop, for net_threads.c.
 */
#ifndef COMMON_STAND_IN_H
#define COMMON_STAND_IN_H

#include "common/net/carrier.h"

/* Give `socket`, which has left its loop (conn_leave), to the carrier, and a stand-in to the listener's user. */
void stand_in_open(struct listener *l, struct conn *socket, struct carrier *carrier);
/* side_ops.on_report, for the carriers of `loop`. */
void stand_in_hear(struct loop *loop, struct letter *letter);

#endif
