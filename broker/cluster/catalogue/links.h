/*
 * links.h - requests to other broker groups, which are named by brokerName.
 *
 * The addresses come from a nameserver (broker/pipeline/creation/route_lookup.h). There is one connection to each
 * group, so requests arrive in the order of the calls. It leads to any replica that reaches its leader. Requests wait
 * until a probe has shown that, so one that fails with ERR_NO_ROUTE has surely not been sent. Loop thread.
 */
#ifndef BROKER_CLUSTER_LINKS_H
#define BROKER_CLUSTER_LINKS_H

#include "broker/pipeline/context/context.h"
#include "common/rpc/caller.h"

struct route_lookup;

enum links_scope {
    LINKS_TO_ANY,
    LINKS_TO_OWN_CLUSTER, /* A stranger (identity.h) is taken to be down. */
};

struct links *links_new(const struct front *f, struct route_lookup *route_lookup, enum links_scope scope);
/* Ends all calls with ERR_CLOSED. Later ones end at once. */
void links_stop(struct links *links);
void links_free(struct links *links);

/* Request and body are copied. `done` is called once, perhaps inside this call. After a lost connection, a request is
 * sent again unless it stores messages. */
void links_call(struct links *links, const char *broker, const struct remoting_out *out, struct str body,
                uint32_t timeout_ms, caller_fn done, void *arg);
/* The same for a request of this broker's own, which gets the seal of the cluster key. */
void links_call_sealed(struct links *links, const char *broker, struct remoting_out *out, struct str body,
                       uint32_t timeout_ms, caller_fn done, void *arg);

/* Calls `done` when the list of groups is no older than this, or cannot be fetched; perhaps inside this call. */
void links_refresh(struct links *links, uint32_t max_age_ms, void (*done)(void *arg, bool is_fresh),
                   void *arg);
/* Calls `visit` for each other group of this cluster on that list. */
void links_visit_cluster(const struct links *links, void (*visit)(void *arg, const char *broker), void *arg);
bool links_is_listed(const struct links *links, const char *broker);
/* Returns true if that list is from a nameserver which had just started, and so may lack running groups. */
bool links_is_list_early(const struct links *links);
/* Returns the address that was last dialed for the group, or an empty one. It is lent. */
const char *links_address(const struct links *links, const char *broker);

/* Returns true if the group has accepted a connection, even if it has not answered yet. */
bool links_is_connected(const struct links *links, const char *broker);
/* Drops the connection, so that its requests do not wait for TCP to retransmit them after an outage. */
void links_reconnect(struct links *links, const char *broker);
/* If the connection leads to an address that is not listed for the group, this drops both and returns true. */
bool links_drop_unlisted(struct links *links, const char *broker);
/* Dials the group's next known address on the side, and gives up the previous such attempt unless that has connected.
 * If a leader answers, this becomes the group's connection and `on_answer` is called. */
void links_redial(struct links *links, const char *broker, void (*on_answer)(void *arg), void *arg);

#endif
