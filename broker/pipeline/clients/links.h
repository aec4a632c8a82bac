/* links.h - tells over which connections a consumer is in its group. clients.c keeps these links. Loop thread. */
#ifndef BROKER_CLIENTS_LINKS_H
#define BROKER_CLIENTS_LINKS_H

#include "common/base/bytes.h"

/* This limits the connections of one member; a further one replaces the longest silent. */
#define LINKS_MAX 16u

struct clients;

/* Returns true if this consumer is in the group over this connection. The callback of clients_on_leave runs whenever
 * a link ends, even if the member has another. */
bool clients_has_link(const struct clients *c, struct str group, struct str client_id, uint64_t handle_id);

#endif
