/* connections.h - finds a user's connections on all replicas. */
#ifndef ADMIN_CONNECTIONS_H
#define ADMIN_CONNECTIONS_H

#include "admin/site.h"

/* `connection` is lent, and has the members of a row of USER_CONNECTIONS. */
typedef void connections_visit(void *arg, const char *broker, const char *replica_address,
                               const struct json *connection);
/* Asks every replica of these groups. If some fail, it visits the connections of the others, and the error names the
 * first. */
int connections_of_user(struct site site, const struct route *groups, const char *user,
                        connections_visit *visit, void *arg, struct err *err) MUSTCHECK;

#endif
