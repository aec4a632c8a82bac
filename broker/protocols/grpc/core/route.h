/* route.h - finds the broker groups that have a topic, with the gRPC addresses of their replicas. Loop thread. */
#ifndef BROKER_GRPC_CORE_ROUTE_H
#define BROKER_GRPC_CORE_ROUTE_H

#include "broker/protocols/grpc/core/bridge.h"
#include "common/protocol/static_mapping.h"

/* With autoCreateTopicEnable a missing topic has the route of this template, and the first send creates it. */
#define ROUTE_TEMPLATE_TOPIC  "TBW102"
#define ROUTE_TEMPLATE_QUEUES 4 /* Such a topic has at most this many queues, as with remoting clients. */

/* This limits the queues that are listed for one group. SDKs use them only to choose a group. */
#define ROUTE_LISTED_QUEUES_MAX 1024u

struct route_group {
    Mq__Broker *broker; /* Its name and endpoints, as a MessageQueue needs them. */
    uint32_t read_queues, write_queues;
    bool readable, writable;
    bool is_local;           /* This replica belongs to it. */
    bool is_absent;          /* It is down. It has no address, and its endpoints may be NULL. */
    const char *type;        /* The topic's attribute message.type, or "". */
    const char *address;     /* The remoting address of its leader, or of another live replica. */
    uint32_t logical_queues; /* It is 0 unless the topic is static. */
    uint64_t owned[STATIC_QUEUES_MAX / 64]; /* One bit for each logical queue that takes its sends here. */
};

/* It has at least one group. They are sorted by name. */
struct route {
    struct route_group *groups;
    uint32_t count;
    bool is_template; /* The topic does not exist yet. */
    bool is_complete; /* Every broker group has said whether it has the topic. */
    /* This replica's address, as the endpoints of its group list it. It may be NULL. */
    const Mq__Address *own_address;
    /* The same route with the write queues that an ordered topic has on groups that are down, or NULL. */
    const struct route *with_absent;
};

/* Gets the route, which lies in the call's arena, or NULL and the cause. */
typedef void (*route_fn)(struct call *call, const struct route *route, Mq__Status *failure);

/* Calls `done` once, in a later turn. `access_point` is the one in the client's request, and may be NULL. */
void route_query(struct call *call, struct str topic, Mq__Endpoints *access_point, route_fn done);
/* Like bridge_send, but to any group of a route. Another group gets the request over a connection that all clients
 * share, so it must not be a long poll, and its effect must not depend on the connection. */
void route_send(struct call *call, const struct route_group *group, struct remoting_out *request,
                struct str body, bridge_fn done, void *arg);
/* Returns the path of a call's typed request to a group of a route, or to this one if `group` is NULL. The limits of
 * route_send hold. */
static inline struct bridge_path route_path(struct call *call, const struct route_group *group)
{
    return (struct bridge_path){call->session, call, group && !group->is_local ? group->address : NULL};
}

/* Returns true if a gRPC client may use a topic that does not exist yet, which its first send creates. */
bool route_creates_topics(const struct gateway *gateway);

#endif
