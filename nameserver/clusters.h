/*
 * clusters.h - learns each cluster's members from one of its leaders, and tells which of them are missing.
 *
 * The first leader that offers a catalogue is the source until it falls silent. One source keeps the cache from
 * alternating between copies of different ages. Nothing is stored on disk. Loop thread.
 */
#ifndef NAMESERVER_CLUSTERS_H
#define NAMESERVER_CLUSTERS_H

#include "common/rpc/dispatch.h"
#include "nameserver/catalogue_cache.h"

struct nameserver;

struct clusters *clusters_new(struct nameserver *ns);
void clusters_free(struct clusters *all);

/* Call this for the registration or heartbeat of an accepted leader. It may add a field to the response. */
void clusters_note_leader(struct clusters *all, const struct request *req, struct remoting_out *response);
/* Handles a request with FIELD_CATALOGUE_BATCH. */
void clusters_take_batch(struct clusters *all, const struct request *req);
/* Returns true if the answer may still lack a group: a catalogue is arriving for the first time, or a member that may
 * have the request's topic has yet to register. `handler` then gets the request again after that, or after a time
 * limit. Clients would keep a partial route for 30 s, and send their keys to other queues. */
bool clusters_defer(struct clusters *all, const struct request *req, request_fn handler);

/* Returns the members whose topics the routes lack. An empty topic stands for any. The caller frees `at`. */
struct absent_members clusters_absent(const struct clusters *all, struct str topic);
/* Returns true if a catalogue says that the group is retired. */
bool clusters_is_retired(const struct clusters *all, struct str broker);
/* Stops reporting a member that is down, until it returns. Returns false if no catalogue has named such a member. */
bool clusters_dismiss(struct clusters *all, struct str broker);

#endif
