/*
 * nameserver.h - a model of a cluster's nameserver, as far as brokers ask it for each other.
 *
 * Now and then it looks which replicas run and can reach it, so its list is often stale. A group that it has listed
 * before, and lists no longer, is absent.
 */
#ifndef TESTS_SIM_NAMESERVER_H
#define TESTS_SIM_NAMESERVER_H

#include "common/base/buf.h"
#include "tests/sim/world/cluster.h"

#define SIM_NAMESERVER_HOST "nameserver"
#define SIM_NAMESERVER      SIM_NAMESERVER_HOST ":9876"

/* Sets c->nameserver, which lasts as long as the cluster. */
void nameserver_start(struct sim_cluster *c);
/* Returns the frame that answers this request. The caller owns it. */
struct buf *nameserver_answer(struct nameserver *ns, const struct buf *request);
/* Returns the replica at an address of the list. */
struct replica *nameserver_resolve(const struct nameserver *ns, const char *host, uint16_t port);

#endif
