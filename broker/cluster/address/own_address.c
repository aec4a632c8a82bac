/* own_address.c - ranks the addresses of this machine's interfaces; see own_address.h. */
#include "broker/cluster/address/own_address.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <string.h>

#include "common/base/log.h"
#include "common/net/resolve.h"

/* A higher rank is a better address to give to clients. */
enum rank { RANK_UNUSABLE, RANK_LOCAL_V4, RANK_V6, RANK_V4 };

/* Containers and virtual machines attach to these bridges, which other machines cannot reach. A bridge with another
 * name, such as br0, usually carries the machine's real address. */
static bool is_private_bridge(const char *name)
{
    static const char *const prefixes[] = {
        "docker",  "br-",   "virbr", "lxcbr",  "lxdbr", "incusbr", "podman",  "cni",     "flannel",
        "cilium_", "kube-", "tunl",  "vxlan.", "weave", "vmnet",   "vboxnet", "nerdctl", "nodelocaldns"};
    for (size_t i = 0; i < sizeof prefixes / sizeof prefixes[0]; i++)
        if (str_starts(str_of(name), prefixes[i]))
            return true;
    return false;
}

static enum rank rank_of(const struct ifaddrs *i, union addr *address)
{
    if (!i->ifa_addr || (i->ifa_flags & IFF_LOOPBACK) || !(i->ifa_flags & IFF_UP))
        return RANK_UNUSABLE;
    if (i->ifa_addr->sa_family == AF_INET) {
        memcpy(&address->v4, i->ifa_addr, sizeof address->v4);
        bool link_local = ntohl(address->v4.sin_addr.s_addr) >> 16 == (169u << 8 | 254u);
        return link_local || is_private_bridge(i->ifa_name) ? RANK_LOCAL_V4 : RANK_V4;
    }
    if (i->ifa_addr->sa_family != AF_INET6 || is_private_bridge(i->ifa_name))
        return RANK_UNUSABLE;
    memcpy(&address->v6, i->ifa_addr, sizeof address->v6);
    return IN6_IS_ADDR_LINKLOCAL(&address->v6.sin6_addr) ? RANK_UNUSABLE : RANK_V6;
}

/* Writes the first address of the highest rank, or 127.0.0.1, and returns its rank. */
static enum rank best_address(bool v4_only, union addr *best)
{
    enum rank best_rank = RANK_UNUSABLE;
    struct ifaddrs *list;
    *best = (union addr){.v4 = {.sin_family = AF_INET, .sin_addr = {htonl(INADDR_LOOPBACK)}}};
    if (getifaddrs(&list) != 0)
        return best_rank;
    for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
        union addr address;
        enum rank rank = rank_of(i, &address);
        if (rank > best_rank && !(v4_only && rank == RANK_V6)) {
            best_rank = rank;
            *best = address;
        }
    }
    freeifaddrs(list);
    return best_rank;
}

static void detect_host(bool v4_only, char host[ADDR_HOST_MAX])
{
    union addr best;
    enum rank rank = best_address(v4_only, &best);
    const void *ip = rank == RANK_V6 ? (const void *)&best.v6.sin6_addr : &best.v4.sin_addr;
    ENSURE(inet_ntop(best.any.sa_family, ip, host, ADDR_HOST_MAX));
    if (rank <= RANK_LOCAL_V4)
        LOG_WARN("clients on other machines cannot reach this broker: set brokerIP1", "address=%s", host);
}

/* Returns the IPv4 address of a host, or else one of this machine. */
static struct in_addr v4_of(const char *host)
{
    union addr address;
    bool is_known = addr_numeric(host, 0, &address) || resolve_now(host, 0, &address) == 0;
    if (!is_known)
        LOG_WARN("the name in brokerIP1 does not resolve here; clients must be able to resolve it", "name=%s",
                 host);
    if (is_known && address.any.sa_family == AF_INET)
        return address.v4.sin_addr;
    return best_address(true, &address) == RANK_V4 ? address.v4.sin_addr : (struct in_addr){0};
}

void own_address_find(const struct settings *s, struct own_address *out)
{
    const char *listens = s->listen_host ? s->listen_host : "::";
    bool all_v4 = strcmp(listens, "0.0.0.0") == 0, all = all_v4 || strcmp(listens, "::") == 0;
    if (s->broker_ip1)
        ENSURE(addr_host(str_of(s->broker_ip1), out->host));
    else if (all || !addr_host(str_of(listens), out->host))
        detect_host(all_v4, out->host);
    out->v4 = v4_of(out->host);
    if (ntohl(out->v4.s_addr) >> 24 == IN_LOOPBACKNET && !addr_is_loopback(out->host))
        LOG_WARN("this broker's name resolves to a loopback address here; clients need its real one",
                 "name=%s", out->host);
}
