/*
 * routes.h - who serves what: broker names, the replicas of each (id and address), and the topics of each.
 *
 * Pure: time comes as a parameter, and nothing is read, sent or logged. It behaves as RocketMQ's RouteInfoManager,
 * and is stricter where a cluster that elects its leaders needs it:
 *
 *   - Id 0 is the leader, and belongs to the newest term (DataVersion.stateVersion). Example: n2 leads in term 5 and
 *     is killed; n1, which led in term 4 and was cut off meanwhile, registers as leader once more. It is refused, as
 *     long as any replica of the group is known. Among Java brokers, as in RocketMQ, a vacant id 0 goes to any term.
 *   - A name belongs to the group of its leader, as long as any replica of that lives. Example: two groups that have
 *     nothing to do with each other are both named "mq". The first one keeps the name, and each replica of the other is
 *     told so: clients that were sent there would store messages in the wrong log. While the first one elects a leader
 *     nobody else gets its place, but after ROUTES_VACANT_MS without one.
 *   - A cluster's name belongs to the cluster whose groups were here before, also while they are absent. A group with
 *     another cluster id is refused, unless clients may have sent to it through this nameserver: nothing withdraws the
 *     only route to their messages.
 *   - A restored copy or a clone does not replace a leader that is alive.
 *   - An id belongs to one living address. Another one gets it only in a newer term.
 *   - Topics are taken from the leader only. Those known already change only when the version of its table does: a
 *     write permission that an operator took away stays away until the topics really change.
 *   - An address has one id within a broker name. When it registers with another id, it moves there.
 *   - A replica is forgotten when its connection closes, or when it has been silent for its time-out. With the last
 *     replica the broker name and its queues go; only absent.h remembers them.
 *   - The newest connection over which a replica has spoken is its own. What comes over an older one is late. Example:
 *     a broker is restarted, and the new process registers before the farewell of the old one is read.
 *
 * Loop thread. Texts are copied.
 */
#ifndef ROUTES_ROUTES_H
#define ROUTES_ROUTES_H

#include "common/base/buf.h"
#include "common/base/err.h"
#include "routes/absent.h"

#define ROUTES_BROKERS_MAX     4096u      /* broker names */
#define ROUTES_MEMBERS_MAX     64u        /* replicas of one broker name */
#define ROUTES_TOPICS_MAX      1000000u   /* of all brokers together */
#define ROUTES_NAME_MAX        255u       /* bytes of a broker name, cluster name or address */
#define ROUTES_TOPIC_MAX       512u       /* bytes of a topic name: %RETRY% with the longest group fits */
#define ROUTES_MAPPING_MAX     (1u << 20) /* bytes of one group's mapping of a static topic */
#define ROUTES_HEARTBEAT_MS    120000u    /* time-out of a broker that names none */
#define ROUTES_VACANT_MS       5000u      /* see above; elections take much less */
#define ROUTES_ALIVE_MS        1000u      /* A leader that has spoken within this time is alive. */
#define ROUTES_HEARTBEAT_MAX_S 86400u     /* the longest time-out that a broker may ask for */
#define ROUTES_STANDARD_JSON   401        /* clients of this version (4.9.4) and later read standard JSON */
#define ROUTES_LEADER          0          /* the id of a leader; RocketMQ says master */

struct json;
struct routes;

/* DataVersion, of a broker's table of topics. `state` is the term of the leader that made it. */
struct routes_version {
    int64_t state, timestamp, counter;
};

struct routes_topic {
    struct str name;
    int32_t read_queues, write_queues, perm, sys_flag;
};

/* A group's TopicQueueMappingInfo for one of its topics, which is static. */
struct routes_mapping {
    struct str topic;
    const struct json *info;
};

struct routes_registration {
    struct str cluster, broker, addr, ha_addr;
    struct str named_addrs; /* for clients that come by a named listener (common/net/addr.h); may be empty */
    /* The same two of its group (common/protocol/broker_ids.h); may be empty. */
    struct str group_addr, group_named_addrs;
    struct str zone;  /* A group is in the zone of its last leader. It may be empty. */
    int64_t promoted; /* The term of its group's latest forced promotion, or 0. It counts before `version`. */
    int64_t id;       /* 0: the leader; more: followers; -1: not decided yet */
    uint32_t group;   /* a number that the replicas of one group have in common; 0: not told */
    bool standby;     /* It cannot become the leader, so it does not stand in for one. */
    bool has_standbys;   /* its group */
    uint64_t conn_id;    /* newer connections have higher numbers */
    uint64_t timeout_ms; /* 0: ROUTES_HEARTBEAT_MS */
    struct routes_version version;
    const struct routes_topic *topics;
    uint32_t topic_count;
    const struct routes_mapping *mappings;
    uint32_t mapping_count;
    /* Java brokers may send one changed topic in place of their whole table. When that comes from an id that is
     * not known here, it is refused: nobody would ever tell the other topics. */
    bool may_be_partial;
    bool migrated; /* Its group was filled from RocketMQ, and takes the name even from living Java brokers. */
    uint64_t cluster_id; /* 0: it has none, or would take that of any cluster. */
    /* This nameserver, or an earlier one at its address, has had the group in its routes. */
    bool was_accepted;
    bool was_refused; /* A nameserver has told this process that the cluster's name has another id. */
    bool is_early; /* This nameserver is so new that groups which it has had before may still be to come. */
    bool was_elsewhere; /* The last nameserver that it has met is none of its present ones. */
    bool has_epoch;
    int64_t epoch;      /* It grows with each restore of the group. */
    bool is_sole_voter; /* No other replica can have been elected in its place. */
    bool is_copy;       /* A nameserver has told this process that its original runs. */
};

enum routes_news { ROUTES_NOTHING_NEW, ROUTES_JOINED, ROUTES_MOVED };

/* Why a registration has failed with ERR_FOREIGN. */
enum routes_refusal { ROUTES_NAME_TAKEN, ROUTES_CLONE, ROUTES_RESTORED_COPY, ROUTES_OTHER_CLUSTER };

struct routes_answer {
    /* For followers, when there is a leader; lent until the next change. */
    struct str leader_addr, leader_ha_addr;
    enum routes_news news; /* for the log */
    enum routes_refusal refusal;
};

struct routes *routes_new(void);
void routes_free(struct routes *r);
struct absent *routes_absent(struct routes *r); /* lent */
/* Returns true if a leader has registered under this broker name, and the group is present or remembered as absent. */
bool routes_had_leader(struct routes *r, struct str broker);
/* Returns true if a replica of this group is registered. */
bool routes_has_broker(const struct routes *r, struct str broker);
/* Returns true if the group is present, and a leader has registered its topics. */
bool routes_has_topics_of(const struct routes *r, struct str broker);

/* Returns true if this name or address can stand in a route. */
bool routes_name_ok(struct str s);
/* ERR_INVALID: a name or an address of `reg` cannot stand in a route. */
int routes_check_names(const struct routes_registration *reg, struct err *err) MUSTCHECK;
/* Checks only the cluster's id, as routes_register does. */
int routes_check_cluster(const struct routes *r, const struct routes_registration *reg,
                         struct err *err) MUSTCHECK;
/* ERR_INVALID: a bad name. ERR_FOREIGN: see answer->refusal. ERR_AGAIN: see reg->is_early.
 * ERR_LOST: an older term or connection, or
 * one topic in place of a table. ERR_BUSY: a limit is reached. drop_missing: topics that are not in a new whole table
 * are forgotten. */
int routes_register(struct routes *r, const struct routes_registration *reg, bool drop_missing,
                    uint64_t now_ms, struct routes_answer *answer, struct err *err) MUSTCHECK;
/* For QUERY_DATA_VERSION: whether `who` is known with this id, version and connection. If not, it has to register
 * again. It is a sign of life, but only over its own connection. *known: the version it registered, lent, or NULL. */
bool routes_query_version(struct routes *r, const struct routes_registration *who, uint64_t now_ms,
                          const struct routes_version **known);
/* This replica says that it lives. False: it is not known, or has a newer connection. */
bool routes_heartbeat(struct routes *r, struct str broker, struct str addr, uint64_t conn_id,
                      uint64_t now_ms);

typedef void (*routes_gone_fn)(void *arg, const char *broker, int64_t id, const char *addr);
/* False: there was nothing to forget, or it has a newer connection. */
bool routes_unregister(struct routes *r, struct str broker, struct str addr, uint64_t conn_id);
/* These forget replicas, and call `gone` for each one before it is freed; gone may be NULL. */
void routes_conn_closed(struct routes *r, uint64_t conn_id, routes_gone_fn gone, void *arg);
void routes_expire(struct routes *r, uint64_t now_ms, routes_gone_fn gone, void *arg);

/* Take the permission to write from all queues of a broker name, or give it back. Returns how many topics it has. */
uint32_t routes_wipe_write(struct routes *r, struct str broker);
uint32_t routes_add_write(struct routes *r, struct str broker);
/* Forget a topic: in one cluster, or everywhere when `cluster` is empty. False when there was nothing to forget. */
bool routes_delete_topic(struct routes *r, struct str topic, struct str cluster);
/* Give a topic queues at a broker name that is known. ERR_NOT_FOUND: it is not. ERR_INVALID, ERR_BUSY as above. */
int routes_put_queues(struct routes *r, struct str broker, const struct routes_topic *topic,
                      struct err *err) MUSTCHECK;

/* Says that a topic which this broker name has is static. ERR_INVALID: the mapping is no object, or too long. */
int routes_put_mapping(struct routes *r, struct str broker, const struct routes_mapping *mapping,
                       struct err *err) MUSTCHECK;

/* The addresses of up to `max` replicas, leaders first; lent until the next change. Returns how many there are. */
uint32_t routes_some_addresses(const struct routes *r, const char **addresses, uint32_t max);

uint32_t routes_topic_count(const struct routes *r);
uint32_t routes_broker_count(const struct routes *r);
uint32_t routes_member_count(const struct routes *r);

/* ---- JSON bodies (routes_json.c). A builder that is full stays full. ----
 * `listener`: the name of the port by which the client came, or empty. It is told the address that a broker registered
 * for this name, and the usual one of brokers that have none. */

struct routes_query {
    struct str topic, listener;
    struct str order_conf; /* It is left out when its p is NULL. */
    struct str zone;       /* Unless it is empty, only the groups of this zone are listed. */
    bool standard;         /* With quoted ids and \uXXXX, as newer clients want it. */
    /* Their ordered queues keep their places, so that no key moves. None of them may have queues in the table. */
    struct absent_members absent;
    bool ignores_order_conf; /* The client counts only the queues of brokers with an address, as Go's does. */
};
/* TopicRouteData. False, and nothing written, when nobody has the topic. */
bool routes_topic_json(const struct routes *r, const struct routes_query *query, struct bld *out);
void routes_cluster_json(const struct routes *r, struct str listener, struct bld *out);
void routes_members_json(const struct routes *r, struct str cluster, struct str broker, struct str listener,
                         struct bld *out);

enum routes_list {
    ROUTES_ALL_TOPICS,
    ROUTES_UNIT,           /* TopicSysFlag bit 0 */
    ROUTES_UNIT_SUB,       /* bit 1 */
    ROUTES_UNIT_SUB_UNUNIT /* bit 1 without bit 0 */
};
void routes_list_json(const struct routes *r, enum routes_list which, struct bld *out);
void routes_cluster_topics_json(const struct routes *r, struct str cluster, struct bld *out);
/* Names of clusters and brokers, which are topics too, and the address of a broker that knows more. */
void routes_system_topics_json(const struct routes *r, struct str listener, struct bld *out);

#endif
