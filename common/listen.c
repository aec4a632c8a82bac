/* listen.c - see listen.h. */
#include "common/listen.h"

#include <errno.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/socket.h>
#include <unistd.h>

#include "common/resolve.h"

/* After a failover all clients come at once, and one that finds the queue full tries again only a second later. The
 * kernel allows at most net.core.somaxconn. */
#define LISTEN_BACKLOG 16384
#define LENT_RANGE     "/proc/sys/net/ipv4/ip_local_port_range"

/* Whether the kernel lends `port` to outgoing connections: one that was closed without SO_REUSEADDR holds it for
 * a minute, though nobody listens there. */
static bool is_lent(uint16_t port)
{
    FILE *f = fopen(LENT_RANGE, "re");
    unsigned low, high;
    bool lent = f && fscanf(f, "%u %u", &low, &high) == 2 && port >= low && port <= high;
    if (f)
        fclose(f);
    return lent;
}

/* "::" takes IPv4 as well, whatever net.ipv6.bindv6only says. */
static int new_socket(const union addr *addr)
{
    int fd = socket(addr->any.sa_family, SOCK_STREAM | SOCK_NONBLOCK | SOCK_CLOEXEC, 0), zero = 0;
    if (fd >= 0 && addr->any.sa_family == AF_INET6)
        (void)setsockopt(fd, IPPROTO_IPV6, IPV6_V6ONLY, &zero, sizeof zero);
    return fd;
}

int listen_socket(const char *host, uint16_t port, int *out, uint16_t *bound_port, struct err *err)
{
    const char *shown = host ? host : "*";
    union addr addr;
    if (!addr_numeric(host ? host : "::", port, &addr) && resolve_now(host, port, &addr) != 0)
        return err_set(err, ERR_INVALID, "cannot listen on %s:%u: no address of that name", shown, port);
    int fd = new_socket(&addr);
    if (fd < 0 && !host && addr_numeric(NULL, port, &addr)) /* this kernel has no IPv6 */
        fd = new_socket(&addr);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot listen on %s:%u: %s", shown, port, strerror(errno));
    int one = 1, rc;
    socklen_t len = sizeof addr;
    (void)setsockopt(fd, SOL_SOCKET, SO_REUSEADDR, &one, sizeof one);
    if (bind(fd, &addr.any, addr_len(&addr)) != 0 || listen(fd, LISTEN_BACKLOG) != 0 ||
        getsockname(fd, &addr.any, &len) != 0) {
        if (errno == EADDRINUSE)
            rc = err_set(err, ERR_LOCKED, "cannot listen on %s:%u: port %u is in use%s", shown, port, port,
                         !is_lent(port)
                             ? ""
                             : ", or held by an outgoing connection, to which this machine lends it: "
                               "add it to net.ipv4.ip_local_reserved_ports");
        else
            rc = err_set(err, ERR_IO, "cannot listen on %s:%u: %s", shown, port, strerror(errno));
        close(fd);
        return rc;
    }
    *out = fd;
    *bound_port = addr_port(&addr);
    return 0;
}
