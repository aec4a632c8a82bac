/* raft.h - what other verbs want to know about Raft groups. */
#ifndef TOOLS_MQADMIN_RAFT_H
#define TOOLS_MQADMIN_RAFT_H

#include "admin/status.h"
#include "tools/mqadmin/cli/verb.h"

#define CONTROLLER_OPTION {'a', "controllerAddress", OPT_UNUSED, NO_EFFECT "a group elects by itself"}

/* True when a group cannot work because replicas are missing; then `text` is "group g has no
 * leader and waits for n2 at ...". */
bool admin_find_waiting(struct admin *a, char *text, size_t size);
/* The broker at this address answers, and calls itself `id` ("n1"). */
bool admin_is_replica(struct admin *a, const char *address, const char *id);
/* Addresses of one group: given by -b, or found by its name, -g. */
int admin_find_replicas(struct admin *a, struct addresses *out, struct err *err) MUSTCHECK;

#endif
