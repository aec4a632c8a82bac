/*
 * interface.h - adds an IP address to a network interface of this machine, and removes it, by rtnetlink.
 *
 * The address is added as a host address (/32 or /128), so it brings no route and is not chosen as the source of
 * outgoing connections. The calls may wait for the kernel's routing lock. Any thread.
 */
#ifndef BROKER_INTERFACE_H
#define BROKER_INTERFACE_H

#include <net/if.h>

#include "common/net/addr.h"

#define MAC_BYTES 6u

struct interface {
    char name[IF_NAMESIZE];
    int index;
    uint8_t mac[MAC_BYTES];
};

/* The Ethernet interface with this name; for NULL, the one whose subnet contains `ip`. ERR_INVALID: there is none, or
 * `ip` is one of the machine's ordinary addresses. */
int interface_find(const char *name, const union addr *ip, struct interface *out, struct err *err) MUSTCHECK;
/* The kernel removes the address `lifetime_s` after the last such call. These two return 0 or an errno. */
int interface_add(const struct interface *i, const union addr *ip, uint32_t lifetime_s) MUSTCHECK;
/* An address that is not there counts as removed. */
int interface_remove(const struct interface *i, const union addr *ip) MUSTCHECK;

#endif
