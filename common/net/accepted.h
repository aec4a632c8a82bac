/* accepted.h - finds the connections that clients have made to one IP address of this machine. Loop thread. */
#ifndef COMMON_NET_ACCEPTED_H
#define COMMON_NET_ACCEPTED_H

#include "common/net/addr.h"
#include "common/net/conn.h"

/* The two ends of a socket. Behind a load balancer, the peer is the balancer. */
struct accepted_ends {
    union addr local, peer;
};

typedef void (*accepted_fn)(void *arg, struct conn *conn, const struct accepted_ends *ends);

/* Calls `fn` for each connection that any listener of the loop has accepted at the IP address `ip`, whatever its port
 * and protocol. `fn` may close the connection. */
void accepted_each_at(struct loop *loop, const union addr *ip, accepted_fn fn, void *arg);

#endif
