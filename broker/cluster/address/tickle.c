/* tickle.c - sends a bare TCP acknowledgement to each client over a raw socket; see tickle.h. */
#include "broker/cluster/address/tickle.h"

#include <errno.h>
#include <netinet/tcp.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "broker/pipeline/clients/address_clients.h"

static uint32_t add_words(uint32_t sum, const void *data, size_t len)
{
    const uint8_t *bytes = data;
    for (size_t at = 0; at < len; at += 2)
        sum += (uint32_t)bytes[at] << 8 | bytes[at + 1];
    return sum;
}

/* The pseudo-headers of IPv4 and IPv6 add up alike: both addresses, the protocol and the length. */
static uint16_t checksum(const void *from, const void *to, size_t ip_len, const struct tcphdr *segment)
{
    uint32_t sum = add_words(add_words(IPPROTO_TCP + sizeof *segment, from, ip_len), to, ip_len);
    sum = add_words(sum, segment, sizeof *segment);
    while (sum > UINT16_MAX)
        sum = (sum & UINT16_MAX) + (sum >> 16);
    return htons((uint16_t)~sum);
}

static void tickle(int fd, const union addr *ip, const struct address_client *client)
{
    bool is_v4 = ip->any.sa_family == AF_INET;
    size_t ip_len = is_v4 ? sizeof ip->v4.sin_addr : sizeof ip->v6.sin6_addr;
    union addr to = *ip;
    memcpy(is_v4 ? (void *)&to.v4.sin_addr : &to.v6.sin6_addr, client->ip, ip_len);
    struct tcphdr segment = {0};
    segment.th_sport = client->broker_port;
    segment.th_dport = client->client_port;
    segment.th_off = sizeof segment / sizeof(uint32_t);
    segment.th_flags = TH_ACK;
    segment.th_sum =
        checksum(is_v4 ? (const void *)&ip->v4.sin_addr : &ip->v6.sin6_addr, client->ip, ip_len, &segment);
    (void)sendto(fd, &segment, sizeof segment, MSG_DONTWAIT, &to.any, addr_len(&to));
}

int tickle_clients(const union addr *ip, struct str clients)
{
    int fd = socket(ip->any.sa_family, SOCK_RAW | SOCK_CLOEXEC, IPPROTO_TCP);
    if (fd < 0)
        return errno;
    int error = bind(fd, &ip->any, addr_len(ip)) == 0 ? 0 : errno;
    struct address_client client;
    for (size_t at = 0; error == 0 && at + sizeof client <= clients.len; at += sizeof client) {
        memcpy(&client, clients.p + at, sizeof client);
        tickle(fd, ip, &client);
    }
    close(fd);
    return error;
}
