/*
 * doors.h - the ports on which mqspool listens: listenPort, and one for each broker group.
 *
 * Older clients do not name the broker in a send, so the port has to say which group is meant. Clients keep a route for
 * 30 s, also while mqspool restarts. So a group keeps its port for ever: the file `ports` in dataDir has a line for
 * each, "9701 broker-a", and no client hears of a port before its line is on disk.
 */
#ifndef TOOLS_MQSPOOL_DOORS_H
#define TOOLS_MQSPOOL_DOORS_H

#include "client/route/route.h"
#include "tools/mqspool/mqspool.h"

/* The conn_user of all connections to one port. */
struct door {
    struct mqspool *m;
    char broker[ROUTE_NAME_MAX]; /* "": listenPort */
    uint16_t port;
    struct listener *listener;
};

/* Sets m->doors, also when it fails. Reads the file, and listens on listenPort and all ports in it. */
int doors_open(struct mqspool *m, const struct conn_ops *ops, struct err *err) MUSTCHECK;
/* Read no more requests. Answers can still be written. */
void doors_pause(struct doors *d);
/* Close all connections; their on_close follows. */
void doors_close(struct doors *d);
/* When the worker has ended. NULL is allowed. */
void doors_free(struct doors *d);

/* The port of this group, opened now if it has none. ERR_AGAIN: it is not on disk yet; ask again soon. ERR_BUSY,
 * ERR_LOCKED: there is no port for it. */
int doors_port(struct doors *d, const char *broker, uint16_t *port, struct err *err) MUSTCHECK;
uint32_t doors_connections(const struct doors *d);

#endif
