/* announce.c - sends a gratuitous ARP request or an unsolicited neighbour advertisement; see announce.h. */
#include "broker/cluster/address/announce.h"

#include <errno.h>
#include <netinet/icmp6.h>
#include <netinet/if_ether.h>
#include <netpacket/packet.h>
#include <string.h>
#include <sys/socket.h>

#define ND_HOP_LIMIT 255 /* receivers drop an advertisement with any other */

int announce_socket(const union addr *ip)
{
    if (ip->any.sa_family == AF_INET)
        return socket(AF_PACKET, SOCK_DGRAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0);
    int fd = socket(AF_INET6, SOCK_RAW | SOCK_NONBLOCK | SOCK_CLOEXEC, IPPROTO_ICMPV6);
    if (fd < 0)
        return fd;
    int hops = ND_HOP_LIMIT, loop_back = 0;
    struct icmp6_filter nothing;
    ICMP6_FILTER_SETBLOCKALL(&nothing);
    (void)setsockopt(fd, IPPROTO_ICMPV6, ICMP6_FILTER, &nothing, sizeof nothing);
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_HOPS, &hops, sizeof hops);
    (void)setsockopt(fd, IPPROTO_IPV6, IPV6_MULTICAST_LOOP, &loop_back, sizeof loop_back);
    return fd;
}

static ssize_t send_arp(int fd, const struct interface *i, const struct in_addr *ip)
{
    struct ether_arp arp = {.ea_hdr = {.ar_hrd = htons(ARPHRD_ETHER),
                                       .ar_pro = htons(ETHERTYPE_IP),
                                       .ar_hln = MAC_BYTES,
                                       .ar_pln = sizeof *ip,
                                       .ar_op = htons(ARPOP_REQUEST)}};
    memcpy(arp.arp_sha, i->mac, MAC_BYTES);
    memcpy(arp.arp_spa, ip, sizeof *ip);
    memcpy(arp.arp_tpa, ip, sizeof *ip);
    struct sockaddr_ll all = {.sll_family = AF_PACKET,
                              .sll_protocol = htons(ETHERTYPE_ARP),
                              .sll_ifindex = i->index,
                              .sll_halen = MAC_BYTES};
    memset(all.sll_addr, UINT8_MAX, MAC_BYTES);
    return sendto(fd, &arp, sizeof arp, 0, (const struct sockaddr *)&all, sizeof all);
}

/* The kernel fills in the checksum. */
static ssize_t send_advertisement(int fd, const struct interface *i, const struct in6_addr *ip)
{
    struct {
        struct nd_neighbor_advert head;
        struct nd_opt_hdr option;
        uint8_t mac[MAC_BYTES];
    } packet = {.option = {.nd_opt_type = ND_OPT_TARGET_LINKADDR, .nd_opt_len = 1}}; /* in units of 8 bytes */
    packet.head.nd_na_type = ND_NEIGHBOR_ADVERT;
    packet.head.nd_na_flags_reserved = ND_NA_FLAG_OVERRIDE;
    packet.head.nd_na_target = *ip;
    memcpy(packet.mac, i->mac, MAC_BYTES);
    union addr all;
    (void)addr_numeric("ff02::1", 0, &all);
    all.v6.sin6_scope_id = (uint32_t)i->index;
    return sendto(fd, &packet, sizeof packet, 0, &all.any, addr_len(&all));
}

int announce(int fd, const struct interface *i, const union addr *ip)
{
    ssize_t sent = ip->any.sa_family == AF_INET ? send_arp(fd, i, &ip->v4.sin_addr)
                                                : send_advertisement(fd, i, &ip->v6.sin6_addr);
    return sent < 0 ? errno : 0;
}
