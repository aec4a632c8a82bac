/*
 * clients.h - who is connected: the members of producer groups and of consumer groups, and what each consumer
 * group wants to read (ProducerManager, ConsumerManager).
 *
 * Each replica has its own tables, in memory only. Consumers send heartbeats to every replica, so that each can
 * say who is in a group. Membership and subscriptions belong to connections. They end when the client says so on that
 * connection, when it closes, or after channelExpiredTimeout without a heartbeat on it. Connections with one client id
 * are one member, which leaves with the last: a client has reconnected, or also uses the group address, or two
 * processes have the same id.
 *
 * Each consumer works out which queues are its own from the list of members, or asks for them (sharing.h). So all
 * members of a group are told at once when the list or the topics change (request 40); otherwise queues have two
 * readers, or none, for up to 20 s.
 *
 * Only clients.c writes the structs below. They are lent until the next heartbeat, close or time-out. Loop thread.
 */
#ifndef BROKER_FRONT_CLIENTS_H
#define BROKER_FRONT_CLIENTS_H

#include "broker/pipeline/clients/client_id.h"
#include "broker/pipeline/clients/subscription.h"
#include "broker/pipeline/config/settings.h"
#include "broker/state/state.h"
#include "common/auth/rules.h"
#include "common/base/walk.h"
#include "common/net/addr.h"
#include "common/rpc/client_handle.h"

/* Limits the name of a producer group, as RocketMQ 4 does. Only transactions need one of GROUP_NAME_MAX bytes. */
#define PRODUCER_GROUP_MAX 255

struct claims; /* claims.h */
struct clients;
struct json;
struct pending; /* pending.h */
struct pushes;  /* push.h */

enum client_kind { CLIENT_PRODUCER, CLIENT_CONSUMER };

/* A member, as its newest heartbeat has it. */
struct client {
    char id[CLIENT_ID_MAX + 1]; /* The short form (client_id.h). */
    struct str full_id;         /* The id as the client knows it. */
    struct client_handle handle;
    uint64_t seen_ms;          /* loop time of the heartbeat */
    int32_t language, version; /* as in the header of its requests */
    bool grpc;                 /* It speaks gRPC, not remoting. */
    union addr addr;
    char user[ACCOUNT_NAME_MAX + 1]; /* It has signed the heartbeat, and is empty if nobody has. */
    /* What this one consumer subscribes to. */
    char *wishes;           /* a JSON object of topics and expressions; NULL: not known, or too long */
    uint32_t wishes_digest; /* equal for equal subscriptions; 0: not known */
    /* What a Java consumer has told of its settings; see subscription_query.h. */
    struct client_settings {
        bool has_retry_limit; /* It has a maxReconsumeTimes of its own. */
        bool takes_large_pulls;
        int32_t retry_limit;
        uint64_t handle_id;       /* It has answered over this connection. It is 0 after no answer. */
        uint64_t asked_ms;        /* The loop time at which the last question ended, or 0. */
        uint64_t spared_until_ms; /* No question about large pulls is asked before this loop time. */
    } settings;
};

/* How the members of a consumer group consume; names as in ConsumerData. */
struct client_model {
    bool broadcasting;     /* each member gets every message, and keeps its own offsets */
    char consume_type[32]; /* CONSUME_PASSIVELY: push consumers */
    char from_where[64];   /* CONSUME_FROM_LAST_OFFSET, ... */
};

/* Returns true for a member that shares its group's offsets, and does not say that it pops. */
static inline bool clients_model_pulls(bool broadcasting, struct str consume_type)
{
    return !broadcasting && !str_is(consume_type, "CONSUME_POP");
}

struct client_group {
    char name[PRODUCER_GROUP_MAX + 1];
    enum client_kind kind;
    struct client_model model; /* of consumers */
};

struct clients *clients_new(struct loop *loop, const struct settings *settings, const struct state *state,
                            struct pushes *pushes);
void clients_free(struct clients *c);
/* Who is told when a consumer group begins or ceases to want a topic. */
void clients_on_topic(struct clients *c, void (*fn)(void *arg, struct str topic), void *arg);
/* Sets who is told after a consumer has left its group. */
void clients_on_leave(struct clients *c, void (*fn)(void *arg, struct str group, struct str id), void *arg);

/* ---- questions ---- */

/* NULL: nobody of this group is connected. */
const struct client_group *clients_group(const struct clients *c, enum client_kind kind, struct str name);
/* Its consumers are online and broadcast: each has offsets of its own, and none commits any here. */
bool clients_broadcast(const struct clients *c, struct str group);
/* NULL: no member has this id, in its full or its short form. */
const struct client *clients_member(const struct client_group *g, struct str client_id);
/* Returns a member of any producer group that has this client id, or NULL. */
const struct client *clients_producer(const struct clients *c, struct str client_id);
/* Which queues it has; for sharing.c to read and write. */
struct claims *clients_claims(const struct client *member);
/* Calls `fn`, which must not change the table, for each connection of each member. */
typedef void (*clients_link_fn)(void *arg, const struct client *member, const struct client_handle *handle,
                                const union addr *address);
void clients_each_link(const struct client_group *g, clients_link_fn fn, void *arg);
/* False: no heartbeat has said yet what this consumer group wants. */
bool clients_subscribes(const struct client_group *g);
/* Its members subscribe to different topics, or with different expressions. */
bool clients_differ(const struct client_group *g);
/* A note that the group has offsets on all topics to which it subscribes, so that nobody has to look again. It lapses
 * with the group's next new topic, and when any offset is removed. */
void clients_note_has_offsets(struct clients *c, const struct client_group *g);
bool clients_has_offsets(const struct clients *c, const struct client_group *g);
/* NULL: the group does not subscribe to this topic. */
const struct subscription *clients_subscription(const struct client_group *g, struct str topic);
/* Returns the subscription for a pull that names this version, or NULL if its sender's heartbeat has not told it yet.
 * Only type, expression and edition count, here and in the next two functions. */
const struct subscription *clients_subscription_for(const struct clients *c, const struct client_group *g,
                                                    struct str topic, const struct pending *pull,
                                                    int64_t version);
/* Returns what the heartbeats of a request's sender subscribe to on this topic, or NULL. */
const struct subscription *clients_own_subscription(const struct clients *c, const struct client_group *g,
                                                    struct str topic, const struct pending *request);
/* Goes through the different filters behind a result of clients_subscription, from NULL to NULL. */
const struct subscription *clients_next_filter(const struct subscription *of_group,
                                               const struct subscription *previous);
/* What heartbeats on this connection call the client. NULL: none has come. */
const char *clients_id_of(const struct clients *c, uint64_t handle_id);
/* Who has sent a pull, also through another replica: the client's id, or "ip:port" when no heartbeat has told it. */
void clients_name(const struct clients *c, const struct pending *pull, char name[CLIENT_ID_MAX + 1]);
/* Another number whenever a subscription by SQL92 has come, changed or gone. */
uint64_t clients_filters_edition(const struct clients *c);
/* Returns a number that grows whenever any group gets a new filter. */
uint64_t clients_edition(const struct clients *c);
/* Members of all groups together. */
uint64_t clients_count(const struct clients *c);

/* Go through all groups, all members of a group, or all its subscriptions, see walk.h: walk_next gives a
 * struct client_group, client or subscription. */
void clients_walk_groups(struct clients *c, enum client_kind kind, struct walk *w);
void clients_walk_members(struct clients *c, const struct client_group *g, struct walk *w);
void clients_walk_subscriptions(struct clients *c, const struct client_group *g, struct walk *w);

/* ---- news ---- */

/* Returns true if a group of this kind may have this name. */
bool clients_group_name_ok(enum client_kind kind, struct str name);
/* A heartbeat names a group of which `who` is a member. The consumer's model and subscriptions follow; at the end
 * of the heartbeat comes clients_settle. NULL: not registered, because there is no room or the name is bad. */
struct client_group *clients_join(struct clients *c, enum client_kind kind, struct str group,
                                  const struct client *who);
/* Lets clients_subscribe and the calls after it speak for this connection of a consumer, as after its heartbeat.
 * Returns NULL if the consumer is not in the group over this connection. */
struct client_group *clients_resume_heartbeat(struct clients *c, struct str group, struct str client_id,
                                              uint64_t handle_id);
/* Returns the record in which a consumer's answer is kept, lent, or NULL if the consumer has left the group. */
struct client_settings *clients_settings(struct clients *c, struct str group, struct str client_id);
void clients_set_model(struct client_group *g, const struct client_model *model);
/* One of the topics the heartbeat names. An expression that is older than its connection's changes nothing.
 * Returns false if the expression is over its limit, or there is no room for it. */
bool clients_subscribe(struct clients *c, struct client_group *g, struct str topic, struct str type,
                       struct str expression, int64_t version);
/* That were all of them: the connection no longer wants the others. */
void clients_subscribed(struct clients *c, struct client_group *g);
/* The same once more, as this member's own: see struct client. `json` is copied, and may be empty. */
void clients_set_wishes(struct clients *c, struct client_group *g, struct str client_id, struct str json,
                        uint32_t digest);
/* The topics that this member wants the broker to share out, see claims.h. NULL: it works out its share alone. */
void clients_set_sticky(struct clients *c, struct client_group *g, struct str client_id,
                        const struct json *topics);
/* Tell the member on this connection to look at its share now (40). */
void clients_tell_one(struct clients *c, const struct client_group *g, const struct client_handle *to);
/* The same once on every connection that has a consumer. */
void clients_tell_consumers(struct clients *c);
/* Asks all members of a consumer group to rebalance now (request 40). */
void clients_request_rebalance(struct clients *c, const struct client_group *g);
/* Tell the members of changed consumer groups, each once. */
void clients_settle(struct clients *c);

/* The client unregisters on this connection. 0 stands for that of its last heartbeat. */
void clients_leave(struct clients *c, enum client_kind kind, struct str group, struct str client_id,
                   uint64_t handle_id);
void clients_on_close(struct clients *c, uint64_t handle_id);

extern const struct module clients_module;

#endif
