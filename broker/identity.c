/* identity.c - see identity.h. */
#include "broker/identity.h"

#include <arpa/inet.h>
#include <ifaddrs.h>
#include <net/if.h>
#include <stdio.h>
#include <string.h>

#include "broker/register.h"
#include "routes/routes.h"

/* First IPv4 address of an interface that is up and not loopback. */
static struct in_addr detect_address(void)
{
    struct in_addr found = {htonl(INADDR_LOOPBACK)};
    struct ifaddrs *list;
    if (getifaddrs(&list) != 0)
        return found;
    for (const struct ifaddrs *i = list; i; i = i->ifa_next) {
        if (!i->ifa_addr || i->ifa_addr->sa_family != AF_INET || (i->ifa_flags & IFF_LOOPBACK) ||
            !(i->ifa_flags & IFF_UP))
            continue;
        found = ((const struct sockaddr_in *)(const void *)i->ifa_addr)->sin_addr;
        break;
    }
    freeifaddrs(list);
    return found;
}

static void set_address(struct front *f)
{
    struct sockaddr_in *host = &f->store_host;
    char ip[INET_ADDRSTRLEN];
    host->sin_family = AF_INET;
    host->sin_port = htons((uint16_t)f->settings->listen_port);
    if (!f->settings->broker_ip1 || inet_pton(AF_INET, f->settings->broker_ip1, &host->sin_addr) != 1)
        host->sin_addr = detect_address();
    f->own_ip = host->sin_addr;
    inet_ntop(AF_INET, &host->sin_addr, ip, sizeof ip);
    snprintf(f->address, sizeof f->address, "%s:%u", ip, (unsigned)f->settings->listen_port);
}

/* Clients look a message up at the address in its id, so that address should outlive this replica. An id has room for
 * IPv4 only. */
static int use_group_address(struct front *f, struct err *err)
{
    const struct settings *s = f->settings;
    struct routes_registration names = {.cluster = str_of(s->cluster_name),
                                        .broker = STR("any"),
                                        .addr = str_of(s->group_address),
                                        .named_addrs = str_of(s->group_advertised)};
    if (routes_check_names(&names, err) != 0)
        return err_set(err, ERR_INVALID, "groupAddress, groupAdvertisedListeners: %s", err->text);
    char host[ADDR_HOST_MAX];
    uint16_t port;
    union addr ip;
    ENSURE(addr_split(names.addr, host, sizeof host, &port) == 0);
    bool is_v4 = addr_numeric(host, port, &ip) && ip.any.sa_family == AF_INET;
    if (is_v4 && ip.v4.sin_addr.s_addr == f->own_ip.s_addr &&
        (port == s->listen_port || s->group_address_mode == GROUP_ADDRESS_FLOATING))
        return err_set(err, ERR_INVALID, "groupAddress: %s is this replica's own address (brokerIP1)",
                       s->group_address);
    if (is_v4)
        f->store_host = ip.v4;
    return 0;
}

int identity_read(struct front *f, struct identity *id, struct err *err)
{
    struct settings_peer peers[DL_PEERS_MAX];
    int rc = settings_group(f->settings, peers, &id->first.count, &id->self, &id->preferred, err);
    if (rc != 0)
        return rc;
    for (uint32_t i = 0; i < id->first.count; i++) {
        id->first.id[i] = peers[i].id;
        id->first.voter[i] = true;
        memcpy(id->first.address[i].host, peers[i].host, strlen(peers[i].host));
        id->first.address[i].port = peers[i].port;
    }
    set_address(f);
    id->first.mark = register_first_mark(f, id->first.count);
    rc = f->settings->group_address ? use_group_address(f, err) : 0;
    return rc != 0 ? rc : settings_name_broker(f->conf, err);
}
