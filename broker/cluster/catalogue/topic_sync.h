/*
 * topic_sync.h - lets an operator's request about a topic wait for the other members, before and after its entry.
 *
 * Each wait for them takes at most 1.5 s, and leaves out those known to be silent. The sends of the request's
 * connection pass it meanwhile. A group that knows that it is alone never waits. Loop thread.
 */
#ifndef BROKER_CLUSTER_TOPIC_SYNC_H
#define BROKER_CLUSTER_TOPIC_SYNC_H

#include "broker/cluster/catalogue/peers.h"
#include "broker/pipeline/request/pending.h"

struct topic_sync *topic_sync_new(const struct front *f, struct peers *peers, struct contact *contact);
/* Ends all waits. Call it after peers_stop. */
void topic_sync_stop(struct topic_sync *sync);
void topic_sync_free(struct topic_sync *sync);

/* Returns true if it has taken the request, which then starts over or is refused. With `needs_fetch`, it does so until
 * this group has what the members had at the request's arrival, and has logged which of them are silent. Other requests
 * wait only behind one of their own connection. */
bool topic_sync_defer(struct topic_sync *sync, const struct request *req, bool needs_fetch);
/* Ends a kept request. It is answered with success when the members and the nameservers have this group's changes. */
void topic_sync_respond(struct topic_sync *sync, struct pending *request);

#endif
