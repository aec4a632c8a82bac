/*
 * announce.h - tells the network segment that an IP address is now at this interface: a gratuitous ARP request for IPv4
 * (RFC 5227), an unsolicited neighbour advertisement for IPv6 (RFC 4861). Any thread.
 */
#ifndef BROKER_ANNOUNCE_H
#define BROKER_ANNOUNCE_H

#include "broker/cluster/address/interface.h"

/* A socket for announcing addresses of this kind, or -1 with errno. It needs CAP_NET_RAW, and receives nothing. */
int announce_socket(const union addr *ip);
/* 0 or an errno. */
int announce(int fd, const struct interface *i, const union addr *ip) MUSTCHECK;

#endif
