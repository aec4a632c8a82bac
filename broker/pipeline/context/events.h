/*
 * events.h - the news and questions that pass between modules which do not know each other. The rows of
 * broker/process/modules.def subscribe to them, and get them in the table's order unless said otherwise. Loop thread.
 */
#ifndef BROKER_CONTEXT_EVENTS_H
#define BROKER_CONTEXT_EVENTS_H

#include "common/rpc/dispatch.h"
#include "dledger/core/types.h"

struct addresses;
struct dl_entry;
struct json;
struct jw;
struct state_result;

enum event_kind {
    /* The end, in this order. All but EVENT_CANCEL go through the table backwards. */
    EVENT_DETACH,  /* The loop has stopped. Close ports, calls to others and threads. */
    EVENT_STOP,    /* front.stopped is set. Node, store and transport go next. */
    EVENT_STOPPED, /* The gate refuses all now: give back the requests that are held. */
    EVENT_CANCEL, /* Node, store and workers are gone. Make the last callbacks, while all modules still exist. */
    EVENT_FREE,

    /* A change of role or leader, in this order. All have `role`. */
    EVENT_ROLE,
    EVENT_ENDED_SERVING,
    EVENT_BEGAN_SERVING,
    EVENT_ROLE_SETTLED,

    /* A turn in which entries were applied, in this order. All have `changes`. */
    EVENT_TABLES_CHANGED,
    EVENT_SETTINGS_CHANGED, /* only after updateBrokerConfig */
    EVENT_APPLIED,
    EVENT_RESUME, /* Go on with what has waited for the log. */

    /* A client's connection has closed, in this order. All have `conn_id`. */
    EVENT_CLOSING,
    EVENT_CLOSED,
    EVENT_GONE,

    EVENT_SECOND,
    EVENT_PEER,            /* `peer`: the connection to another replica is up, or lost. */
    EVENT_ARRIVAL,         /* `arrival`: a queue has new messages. It comes from within apply. */
    EVENT_SUBSCRIBERS,     /* `topic_uid`: a consumer group has begun or ceased to want this topic. */
    EVENT_STATIC_PROGRESS, /* `topic_uid`: EVENT_HOLDS_BACK may have another answer now. */
    EVENT_PRODUCERS_BACK, /* The producer group `text` has come, of which nobody was connected to any replica. */
    EVENT_BROKERS_CHANGED, /* A broker was met or forgotten. */
    EVENT_CREATED,         /* `created`: a topic or group was created automatically. */
    EVENT_HEARTBEAT,       /* `heartbeat` */
    EVENT_REGISTER,        /* Tell the nameservers soon: topics, role or settings have changed. */

    /* A module describes itself. */
    EVENT_RUNTIME_INFO, /* in `table`, for request 28 */
    EVENT_METRICS,      /* in `metrics` */

    /* Questions. A module that says yes sets `yes`. */
    EVENT_REFUSES_PULL,    /* Has it answered `request`, a pull that has just arrived? */
    EVENT_IS_MAPPED,       /* Does the client of `request` reach this broker through a mapped port? */
    EVENT_CREATES_TOPIC,   /* Has it proposed the topic whose route `route` asks for? It then calls back. */
    EVENT_KEEPS_ORDER,     /* Is queue.topic popped in order even by groups that do not ask for it? */
    EVENT_HOLDS_BACK,      /* Must a FIFO group get nothing from `queue` yet? */
    EVENT_HOLDS_LOG,       /* Must all of the log stay for now? */
    EVENT_IS_UNREGISTERED, /* See registrar_is_unknown. */
    EVENT_AWAIT_REGISTRATION, /* Will it make the call in `wait`? */
    EVENT_SILENT_NAMESERVERS, /* It calls `silent` for each. */
    EVENT_ALL_NAMESERVERS,    /* It fills `nameservers`. See registrar_list_all. */
    EVENT_NAMESERVER,         /* It sets `text`. */
    EVENT_WHY_NOT_READY,      /* It sets `text`. */
    EVENT_REPLICA_ADDRESS,    /* It sets replica.address. */
};

/* All that it points to is lent. */
struct front_event {
    enum event_kind kind;
    bool yes;
    union {
        struct {
            const struct gate_role *was, *is;
        } role;
        const struct state_changes *changes;
        struct {
            dl_peer_t id;
            bool is_up;
        } peer;
        uint64_t conn_id;
        struct {
            const struct topic *topic;
            uint32_t queue_id;
        } arrival;
        struct {
            struct str group;
            const struct topic *topic;
            uint32_t id;
        } queue;
        uint32_t topic_uid;
        struct {
            const struct creation *what;
            const struct pending *request; /* It may be NULL. */
        } created;
        struct {
            const struct request *request;
            const struct json *body;
        } heartbeat;
        struct {
            const struct request *request;
            void (*done)(void *ctx, int err, const struct dl_entry *e, const struct state_result *r);
            void *ctx;
        } route;
        struct jw *table;
        struct bld *metrics;
        const struct request *request;
        struct {
            void (*done)(void *ctx);
            void *ctx;
        } wait;
        struct {
            void (*visit)(void *ctx, const char *address);
            void *ctx;
        } silent;
        struct addresses *nameservers;
        const char *text;
        struct {
            dl_peer_t id;
            struct str address;
        } replica;
    };
};

#endif
