/* groups.h - the broker groups that a client knows, and heartbeats to them. [loop] */
#ifndef CLIENT_ROUTE_GROUPS_H
#define CLIENT_ROUTE_GROUPS_H

#include "client/state/group.h"
#include "common/json/json.h"

struct group *group_find(struct lmq_client *c, const char *name); /* NULL: unknown */
/* Use what a route says of brokers. A whole one (inquiry.h) replaces the addresses that are known; any other is
 * added to them. */
void groups_take(struct lmq_client *c, const struct route *r, bool whole);
void groups_release(struct lmq_client *c);
/* Round robin passes over a group that rests. */
bool group_rests(const struct group *g);
/* Address of the follower with this broker id (suggestWhichBrokerId); NULL: 0, or not known. */
const char *group_follower(const struct group *g, int64_t id);
/* A message goes there now. If it is the first one after a rest, it tries whether the group is well again, and the
 * group rests on until that is known: the others do not wait for it. */
void group_tried(struct group *g);
void group_stored(struct group *g);
/* A message sent at since_ms was not stored in its time. When nothing else was either, the group rests. */
void group_failed(struct group *g, uint64_t since_ms);
void heartbeat_now(struct lmq_client *c);
/* The same, but only if some broker may not know this client yet. */
void heartbeat_if_due(struct lmq_client *c);
/* Tell all replicas that this client has left a producer group or a consumer group (request 35). */
void unregister(struct lmq_client *c, const char *producer_group, const char *consumer_group);

void subscriptions_write(struct jw *w, const struct lmq_consumer *c);

#endif
