/*
 * own_address.h - finds the host that this replica gives to nameservers and clients.
 *
 * It is brokerIP1: an IPv4 address, an IPv6 address or a name. Without that it is listenHost, if that names one
 * address, and otherwise the best address of this machine. It may wait for DNS, so it is called at the start only.
 */
#ifndef BROKER_OWN_ADDRESS_H
#define BROKER_OWN_ADDRESS_H

#include "broker/pipeline/config/settings.h"
#include "common/net/addr.h"

struct own_address {
    char host[ADDR_HOST_MAX]; /* An IPv6 address has no brackets here. */
    struct in_addr v4; /* Message ids have room for IPv4 only. It is 0.0.0.0 on a machine without any. */
};

/* The settings must have been checked. Warns if a detected or resolved address is of no use to other machines. */
void own_address_find(const struct settings *s, struct own_address *out);

#endif
