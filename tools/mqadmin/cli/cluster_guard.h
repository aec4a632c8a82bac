/* cluster_guard.h - keeps a command from changing another cluster than that whose id its profile holds. */
#ifndef TOOLS_MQADMIN_CLUSTER_GUARD_H
#define TOOLS_MQADMIN_CLUSTER_GUARD_H

#include "tools/mqadmin/cli/verb.h"

/* Fails unless a broker that the command would reach has the profile's id, and none has another. It asks nobody if the
 * command only reads, or the profile holds no id. */
int cluster_guard_check(struct admin *a, struct err *err) MUSTCHECK;

#endif
