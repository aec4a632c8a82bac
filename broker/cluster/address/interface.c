/* interface.c - finds a network interface, and changes its addresses by rtnetlink; see interface.h. */
#include "broker/cluster/address/interface.h"

#include <errno.h>
#include <ifaddrs.h>
#include <linux/if_packet.h>
#include <linux/rtnetlink.h>
#include <net/if_arp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

/* ---- finding it ---- */

static struct str ip_bytes(const void *address)
{
    const union addr *a = address;
    if (a->any.sa_family == AF_INET)
        return (struct str){(const char *)&a->v4.sin_addr, sizeof a->v4.sin_addr};
    return (struct str){(const char *)&a->v6.sin6_addr, sizeof a->v6.sin6_addr};
}

static bool is_host_address(const struct ifaddrs *i)
{
    struct str mask = ip_bytes(i->ifa_netmask);
    return (uint8_t)mask.p[mask.len - 1] == UINT8_MAX;
}

static bool subnet_contains(const struct ifaddrs *i, const union addr *ip)
{
    struct str own = ip_bytes(i->ifa_addr), mask = ip_bytes(i->ifa_netmask), other = ip_bytes(ip);
    for (size_t at = 0; at < own.len; at++)
        if ((own.p[at] ^ other.p[at]) & mask.p[at])
            return false;
    return true;
}

static bool is_subnet_or_broadcast(const struct ifaddrs *i, const union addr *ip)
{
    if (ip->any.sa_family != AF_INET || !subnet_contains(i, ip))
        return false;
    uint32_t host_bits = ~get_be32((const uint8_t *)ip_bytes(i->ifa_netmask).p);
    uint32_t host = ntohl(ip->v4.sin_addr.s_addr) & host_bits;
    return host_bits > 1 && (host == 0 || host == host_bits);
}

static int describe(const struct ifaddrs *list, const char *name, struct interface *out, struct err *err)
{
    for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_PACKET || strcmp(i->ifa_name, name) != 0)
            continue;
        const struct sockaddr_ll *link = (const void *)i->ifa_addr;
        if (link->sll_hatype != ARPHRD_ETHER || !str_copy(str_of(name), out->name, sizeof out->name))
            return err_set(err, ERR_INVALID, "%s is no Ethernet interface, so nothing can be announced on it",
                           name);
        out->index = link->sll_ifindex;
        memcpy(out->mac, link->sll_addr, MAC_BYTES);
        return 0;
    }
    return err_set(err, ERR_INVALID, "this machine has no interface named \"%.40s\"", name);
}

static int choose(const struct ifaddrs *list, const char *name, const union addr *ip, struct interface *out,
                  struct err *err)
{
    for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
        if (!i->ifa_addr || !i->ifa_netmask || i->ifa_addr->sa_family != ip->any.sa_family ||
            is_host_address(i))
            continue;
        if (str_eq(ip_bytes(i->ifa_addr), ip_bytes(ip)))
            return err_set(err, ERR_INVALID, "%s has this IP address for good; a floating one must be unused",
                           i->ifa_name);
        if (is_subnet_or_broadcast(i, ip))
            return err_set(err, ERR_INVALID, "this is the network or broadcast address of %s", i->ifa_name);
        if (!name && subnet_contains(i, ip))
            name = i->ifa_name;
    }
    if (!name)
        return err_set(err, ERR_INVALID,
                       "no interface is in the subnet of this address; set groupAddressInterface");
    return describe(list, name, out, err);
}

int interface_find(const char *name, const union addr *ip, struct interface *out, struct err *err)
{
    struct ifaddrs *list;
    if (getifaddrs(&list) != 0)
        return err_set(err, ERR_IO, "cannot list the network interfaces: %s", strerror(errno));
    int rc = choose(list, name, ip, out, err);
    freeifaddrs(list);
    return rc;
}

/* ---- changing it ---- */

struct change {
    struct nlmsghdr header;
    struct ifaddrmsg address;
    uint8_t attributes[2 * RTA_SPACE(sizeof(struct in6_addr)) + RTA_SPACE(sizeof(struct ifa_cacheinfo))];
};

static void put_attribute(struct change *c, uint16_t type, const void *data, size_t len)
{
    struct rtattr head = {.rta_len = (uint16_t)RTA_LENGTH(len), .rta_type = type};
    uint8_t *at = c->attributes + (c->header.nlmsg_len - offsetof(struct change, attributes));
    memcpy(at, &head, sizeof head);
    memcpy(at + RTA_LENGTH(0), data, len);
    c->header.nlmsg_len += (uint32_t)RTA_SPACE(len);
}

static struct change change_of(uint16_t type, const struct interface *i, const union addr *ip)
{
    struct str bytes = ip_bytes(ip);
    struct change c = {.header = {.nlmsg_len = offsetof(struct change, attributes),
                                  .nlmsg_type = type,
                                  .nlmsg_flags = NLM_F_REQUEST | NLM_F_ACK},
                       .address = {.ifa_family = (uint8_t)ip->any.sa_family,
                                   .ifa_prefixlen = (uint8_t)(8 * bytes.len),
                                   .ifa_index = (uint32_t)i->index}};
    put_attribute(&c, IFA_LOCAL, bytes.p, bytes.len);
    /* With it a removal must match the prefix length, too. */
    put_attribute(&c, IFA_ADDRESS, bytes.p, bytes.len);
    return c;
}

static int submit(const struct change *c)
{
    int fd = socket(AF_NETLINK, SOCK_RAW | SOCK_CLOEXEC, NETLINK_ROUTE);
    if (fd < 0)
        return errno;
    struct {
        struct nlmsghdr header;
        struct nlmsgerr result;
    } ack = {.result.error = -EPROTO};
    bool answered = send(fd, c, c->header.nlmsg_len, 0) >= 0 && recv(fd, &ack, sizeof ack, 0) >= 0;
    int error = answered ? -ack.result.error : errno;
    close(fd);
    return error;
}

int interface_add(const struct interface *i, const union addr *ip, uint32_t lifetime_s)
{
    bool v6 = ip->any.sa_family == AF_INET6;
    struct change c = change_of(RTM_NEWADDR, i, ip);
    c.header.nlmsg_flags |= NLM_F_CREATE | NLM_F_REPLACE;
    /* IPv6 would spend a second looking for a duplicate, and would use a preferred address as a source. */
    c.address.ifa_flags = v6 ? IFA_F_NODAD : 0;
    struct ifa_cacheinfo lifetime = {.ifa_prefered = v6 ? 0 : lifetime_s, .ifa_valid = lifetime_s};
    put_attribute(&c, IFA_CACHEINFO, &lifetime, sizeof lifetime);
    return submit(&c);
}

int interface_remove(const struct interface *i, const union addr *ip)
{
    struct change c = change_of(RTM_DELADDR, i, ip);
    int error = submit(&c);
    return error == EADDRNOTAVAIL ? 0 : error;
}
