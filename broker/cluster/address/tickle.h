/*
 * tickle.h - resets the connections that clients still have to the machine from which a floating IP address has moved.
 *
 * A consumer that waits in a long poll writes nothing, and so does not notice that its broker has vanished. The new
 * holder of the address cannot send a valid reset, because it does not know the sequence numbers. So it sends a "tickle
 * ACK" with wrong ones. The client's kernel replies with the right ones, and this machine's kernel, which has no such
 * connection, resets it (RFC 9293, 3.5.1). A connection that is alive is not disturbed. Any thread.
 */
#ifndef BROKER_TICKLE_H
#define BROKER_TICKLE_H

#include "common/net/addr.h"

/* `clients` is an array of struct address_client. This machine must have `ip`, and the process CAP_NET_RAW. Returns 0
 * or an errno; a client that cannot be reached is no error. */
int tickle_clients(const union addr *ip, struct str clients) MUSTCHECK;

#endif
