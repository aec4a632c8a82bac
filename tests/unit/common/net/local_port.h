/* local_port.h - the port of a connection's own end, to compare with what its peer sees. */
#ifndef TESTS_UNIT_COMMON_NET_LOCAL_PORT_H
#define TESTS_UNIT_COMMON_NET_LOCAL_PORT_H

#include <check.h>
#include <sys/socket.h>

#include "common/net/conn_internal.h"

/* Returns it in network byte order. */
static inline uint16_t local_port(const struct conn *conn)
{
    union addr local = {0};
    socklen_t len = sizeof local;
    ck_assert_int_eq(getsockname(conn->fd, &local.any, &len), 0);
    return htons(addr_port(&local));
}

#endif
