/*
 * route_cache.h - the routes by which sends with a key, receives and acks find their broker group. Loop thread.
 *
 * A route query asks every broker of the cluster, takes up to 20 ms, and fails while any group is silent. So sends
 * share a recent route. A group that is down stays in it for a while, or its restart would move most keys of all
 * groups.
 */
#ifndef BROKER_GRPC_CORE_ROUTE_CACHE_H
#define BROKER_GRPC_CORE_ROUTE_CACHE_H

#include "broker/protocols/grpc/core/route.h"

/* Like route_query, but `done` may be called at once, and the route is lent. It has no endpoints or types, and a
 * template has no groups. The calls of one client for one topic get their routes in the order of their arrival.
 * `topic` must last as long as the call. */
void route_cache_query(struct call *call, struct str topic, route_fn done);
/* Lends a route of the last few seconds without a query, or returns NULL. */
const struct route *route_cache_recent(const struct gateway *gateway, struct str topic);
/* Makes the next call for this topic ask for a new route. */
void route_cache_expire(struct gateway *gateway, struct str topic);
void route_cache_free(struct gateway *gateway);

#endif
