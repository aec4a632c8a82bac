/*
 * context.h - what every module of the request pipeline is given. A module includes the headers of the parts that it
 * uses; broker/front/front.h creates them.
 *
 * A handler never writes topic, offset, lock or message state: it proposes an entry (gate.h), and the client is
 * answered when that was applied. It reads state through broker/state/state.h. Everything here is on the loop
 * thread and answers from memory; what needs the disk goes through the asynchronous reads of store and state.
 *
 * Path of a request: handlers.c names the handler and its flags -> admission.c lets it in -> gate.c decides where and
 * when it is handled -> handle_*.c -> propose.c waits for the commit -> answer.
 */
#ifndef BROKER_CONTEXT_CONTEXT_H
#define BROKER_CONTEXT_CONTEXT_H

#include "common/rpc/dispatch.h"
#include "dledger/core/types.h"

struct jw;

/* Handlers find it in req->user and can change nothing in it. */
struct front {
    /* Given by broker.c before front_init, for as long as the room exists. */
    const struct settings *settings;
    struct conf *conf; /* the table behind settings */
    struct loop *loop;
    struct dl_node *node;
    struct dl_transport *transport;
    struct dl_store *store;
    struct state *state;
    struct damage *damage;
    struct cluster_key *cluster_key;            /* NULL: none is set */
    struct audit *audit;                        /* may be NULL */
    const struct account_source *more_accounts; /* the files of ACL 1.0; may be NULL */
    dl_peer_t self;
    const struct dl_members *members; /* the list in force: dl_node_members */
    struct sockaddr_in store_host;    /* in messages and their ids: groupAddress if IPv4, else `address` */
    struct in_addr own_ip; /* brokerIP1, as far as IPv4 can say it (broker/address/own_address.h) */
    char address[ADDRESSES_TEXT_MAX]; /* brokerIP1:listenPort */
    uint64_t started_ms;              /* wall clock */
    uint64_t seed;                    /* of what this room leaves to chance */
    void (*register_now)(void *arg);  /* tell the nameservers soon: topics, role or settings have changed */
    /* Call back when the nameservers know the topics, or do not answer in time (registrar_wait). */
    void (*when_registered)(void *arg, void (*done)(void *ctx), void *ctx);
    /* Returns the address of a nameserver that answers, or NULL. The hook itself is NULL in tests. */
    const char *(*nameserver)(void *arg);
    /* Visits the nameservers that do not answer. The hook is NULL in tests. */
    void (*visit_silent_nameservers)(void *arg, void (*visit)(void *ctx, const char *address), void *ctx);
    /* See registrar_is_unknown. The hook is NULL in tests. */
    bool (*is_unregistered)(void *arg);
    void *register_arg;
    /* Answers BACKUP and BACKUP_EXPORT; and when the last completed backup began, or 0. Both are NULL in tests. */
    void (*backup)(void *arg, struct request *req);
    const uint64_t *last_backup_ms;
    void *backup_arg;
    /* Adds the members about the archive to the table of request 28. It is NULL without an archive. */
    void (*put_archive_info)(void *arg, struct jw *w);
    /* Returns true while no log may be deleted, because the store is unchecked or under repair. It may be NULL. */
    bool (*archive_holds_log)(void *arg);
    void *archive_arg;
    /* What /readyz misses, lent until the next call; NULL: this replica is ready. The hook is NULL in tests. */
    const char *(*why_not_ready)(void *arg);
    /* Appends this replica's own metrics. It also takes ready_arg, and is NULL in tests. */
    void (*print_metrics)(void *arg, struct bld *out);
    void *ready_arg;
    /* Returns another replica's address for clients, lent; it is empty if unknown. The hook is NULL in tests. */
    struct str (*replica_address)(void *arg, dl_peer_t replica);
    void *replica_arg;

    /* Made by front_init. */
    bool stopped; /* by front_stop: node and store may be gone */
    struct dispatch dispatch;
    struct pieces *pieces;
    struct proposals *proposals;
    struct admission *admission; /* NULL: the broker is open */
    struct freshness *freshness; /* freshness.h: how recent the accounts are here */
    struct gate *gate;
    struct clients *clients; /* clients.h: who is connected, groups, subscriptions */
    struct hold *hold;       /* hold.h: pulls waiting for messages */
    struct lite *lite;       /* Light queues and lite topics (broker/lite/lite.h). */
    struct pops *pops;       /* The waiting pops and their rounds (broker/pop/pop.h). */
    struct cluster *cluster; /* The exchange of the catalogue (broker/cluster/cluster.h). */
    struct statics *statics; /* Static topics (broker/static/static.h). */
    struct pulls *pulls;     /* pulls.h: who reads which queue */
    struct flows *flows;     /* flows.h: rates of topics and groups */
    struct stuck *stuck;     /* stuck.h: queues that do not move */
    struct leaders *leaders;
    struct filters *filters; /* filters.h: compiled SQL conditions */
    struct gather *gather;   /* gather.h: consumer offsets on their way into the log */
    struct remote_subscriptions *remote_subscriptions; /* that only other replicas know */
    struct subscription_queries *subscription_queries;
    struct recipients *recipients;       /* of check-backs */
    struct guard *guard;                 /* guard.h: consumers must not undo an operator's reset */
    struct rewind *rewind;               /* rewind.h: consumers must not skip after a change of history */
    struct finished *finished;           /* finished.h: messages above an offset that must not come again */
    struct pushes *pushes;               /* push.h: requests we sent to clients */
    struct watchers *watchers;           /* watchers.h: clients that want to hear of a new leader */
    struct questions *questions;         /* questions.h: to producers, without an answer yet */
    struct deliver *deliver;             /* deliver.h: parked messages whose time has come */
    struct drainer *drainer;             /* drainer.h: backlogs on their way into wider topics */
    struct hasten *hasten;               /* hasten.h: transactions whose producers are back */
    struct elsewhere *elsewhere;         /* elsewhere.h: producers that are connected to another replica */
    struct buf *address_clients;         /* the last list of address_clients.h, or NULL */
    struct reset_notices *reset_notices; /* reset_notice.h: resets that consumers have yet to act on */
    struct route_lookup *route_lookup;   /* route_lookup.h: routes as clients get them */
    struct mover *mover;                 /* move.h: messages that the log must not forget */
    struct live_settings *live_settings; /* live_settings.h: what operators have changed */
    /* The log of this replica's last restore ended here, or it is 0 (broker/service/detachment.h). */
    dl_pos_t detached_at;
    bool is_detaching;
    struct retention *retention;           /* retention.h: the log forgets its oldest part */
    struct reader_tracker *reader_tracker; /* Records the readers that commit no offsets. */
    struct delay_levels *delays;           /* parking.h */
    struct delay_levels *check_pauses;     /* transactionCheckLevels; none: transactionCheckInterval */
    struct disk_space_watch *disk_space;   /* disk_space.h: may we take more messages? */
    struct unique *unique;
    struct peer_hints *peer_hints;
    struct member_copies *member_copies;
    struct go_polls *go_polls;
    struct replica_drain *replica_drain;
    struct trace_share *trace_share;
    struct throttle *throttle; /* The send rates under quotas (broker/quota/throttle.h). */
    struct slots *slots;       /* The connections of each user (broker/quota/slots.h). */
    struct recent *recent;     /* recent.h: deliveries and commits, for the life of a message */
    struct rng *rng;
    struct lock_split **lock_splits; /* The list of large requests for queue locks (handle_lock.c). */
    struct wanting *wanting;         /* private to front.c */
    struct front_counters *counters; /* counters.h */
    struct front_rates *rates;       /* rate.h */
    struct timer second;
};

#endif
