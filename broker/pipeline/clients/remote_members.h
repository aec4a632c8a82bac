/*
 * remote_members.h - consumers that are connected to other replicas, but not to the leader.
 *
 * Consumers send heartbeats to every replica, but 30 s apart. So a leader that has just started knows nothing of them,
 * while they go on pulling. It asks the others (CONSUMERS_THERE, by around.h), and each answers with what it knows:
 *
 *   {"replica":2,"broadcasting":false,"consumeType":"...","consumeFromWhere":"...",
 *    "members":{"id":language},"subscriptions":[SubscriptionData]}
 *
 * Members that no replica has a connection to come from member_copies.h. Loop thread.
 */
#ifndef BROKER_FRONT_REMOTE_MEMBERS_H
#define BROKER_FRONT_REMOTE_MEMBERS_H

#include "broker/pipeline/clients/around.h"
#include "broker/pipeline/clients/clients.h"

/* The module that asks. */
struct remote_members {
    const struct front *f;
    struct member_copies *member_copies;
    struct pushes *pushes;
};

/* Returns true if a member list without the remote members could make consumers drop their queues. A consumer that
 * connects to the group address sends a heartbeat to the replica that it reaches, and rebalances at once. */
bool remote_members_are_likely(const struct remote_members *remote_members, struct str group);

/* `remote` is a table of its own, to be freed with clients_free. It has the group if any member is not connected here,
 * and only those members. */
typedef void (*remote_members_fn)(void *ctx, struct clients *remote);
/* `fn` is called once, from within or later. */
void remote_members_find(const struct remote_members *remote_members, struct str group, remote_members_fn fn,
                         void *ctx);

/* Send a request to a member of such a table, through its replica (handle_ask.c). `fn` gets the answer or NULL, and
 * returns false. */
void remote_members_ask(const struct front *f, struct str group, const struct client *member,
                        struct remoting_out *out, struct str body, uint32_t timeout_ms, around_fn fn,
                        void *ctx);
/* The same for a one-way request. */
void remote_members_tell(const struct front *f, struct str group, const struct client *member,
                         struct remoting_out *out, struct str body);

/* For elsewhere.c: the leader asks us. */
void remote_members_answer(struct request *req);

#endif
