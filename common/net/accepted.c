/* accepted.c - compares the local address of each connection of a loop; see accepted.h. */
#include "common/net/accepted.h"

#include "common/net/conn_internal.h"

static bool is_at(const struct conn *conn, union addr ip)
{
    if (ip.any.sa_family == AF_INET6)
        ip.v6.sin6_port = conn->socket_local.v6.sin6_port;
    else
        ip.v4.sin_port = conn->socket_local.v4.sin_port;
    return addr_same(&conn->socket_local, &ip);
}

void accepted_each_at(struct loop *loop, const union addr *ip, accepted_fn fn, void *arg)
{
    const struct net *net = net_of(loop);
    for (uint32_t slot = 0; slot < net->slot_cap; slot++) {
        struct conn *conn = net->slots[slot];
        if (conn && is_at(conn, *ip))
            fn(arg, conn, &(struct accepted_ends){conn->socket_local, conn->socket_peer});
    }
}
