/*
 * front.h - the room of the request handlers: what they are given, and the broker's door to it.
 *
 * A handler never writes topic, offset, lock or message state: it proposes an entry (gate.h), and the client is
 * answered when that was applied. It reads state through broker/state/state.h. Everything here is on the loop
 * thread and answers from memory; what needs the disk goes through the asynchronous reads of store and state.
 *
 * Path of a request: handlers.c names the handler and its flags -> admission.c lets it in -> gate.c decides where and
 * when it is handled -> handle_*.c -> propose.c waits for the commit -> answer.
 */
#ifndef BROKER_FRONT_FRONT_H
#define BROKER_FRONT_FRONT_H

#include "broker/message/unique.h"
#include "broker/produce/trace_share.h"
#include "broker/request/gate.h"
#include "broker/service/damage.h"
#include "broker/service/leaders.h"
#include "broker/stats/rate.h"
#include "common/base/rng.h"
#include "common/json/json.h"
#include "common/runtime/pieces.h"

struct account_source;       /* broker/access/judge.h */
struct admission;            /* admission.h: who may do what */
struct freshness;            /* freshness.h: how recent the accounts are here */
struct clients;              /* clients.h: who is connected, groups, subscriptions */
struct hold;                 /* hold.h: pulls waiting for messages */
struct pulls;                /* pulls.h: who reads which queue */
struct flows;                /* flows.h: rates of topics and groups */
struct stuck;                /* stuck.h: queues that do not move */
struct filters;              /* filters.h: compiled SQL conditions */
struct gather;               /* gather.h: consumer offsets on their way into the log */
struct remote_subscriptions; /* remote_subscriptions.h: subscriptions that only other replicas know */
struct guard;                /* guard.h: consumers must not undo an operator's reset */
struct finished;             /* finished.h: messages above an offset that must not come again */
struct pushes;               /* push.h: requests we sent to clients */
struct watchers;             /* watchers.h: clients that want to hear of a new leader */
struct questions;            /* questions.h: to producers, without an answer yet */
struct deliver;              /* deliver.h: parked messages whose time has come */
struct drainer;              /* drainer.h: backlogs on their way into wider topics */
struct retention;            /* retention.h: the log forgets its oldest part */
struct hasten;               /* hasten.h: transactions whose producers are back */
struct elsewhere;            /* elsewhere.h: producers that are connected to another replica */
struct recent;               /* recent.h: deliveries and commits, for the life of a message */
struct reset_notices;        /* reset_notice.h: resets that consumers have yet to act on */
struct route_lookup;         /* route_lookup.h: routes as clients get them */
struct mover;                /* move.h: messages that the log must not forget */
struct live_settings;        /* live_settings.h: what operators have changed */
struct delay_levels;         /* parking.h */
struct disk_space_watch;     /* disk_space.h: may we take more messages? */

struct front_counters {
    metric_t sends, send_bytes, send_refused, pulls, pull_messages, pull_bytes, offsets_committed;
    metric_t pulls_too_late;             /* for messages that the log has forgotten */
    metric_t sql_mismatches;             /* see SQL_MISMATCH */
    uint64_t sql_waiting_bytes;          /* see HARVEST_SQL_BYTES_MAX */
    metric_t acknowledged[DURABILITIES]; /* messages, by the class that they reached */
    metric_t traces_dropped;             /* trace messages beyond their share */
    metric_t unauthenticated, forbidden, unjudged, strangers_closed; /* by admission.c */
    struct metric_hist send_latency, fsync_latency;
    struct metric_hist lateness; /* of messages that had to wait for their time */
    uint32_t queries;            /* searches by key that are under way */
    uint32_t inquiries;          /* and questions about a message (handle_life.c) */
    uint32_t askings;            /* and requests passed on to consumers (handle_ask.c) */
    uint64_t answer_bytes;       /* see ANSWERS_BYTES_MAX */
};

/* The parts of this room, each with a header of its own. Handlers find it in req->user and can change nothing in it. */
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
    void *register_arg;
    /* Answers BACKUP and BACKUP_EXPORT; and when the last completed backup began, or 0. Both are NULL in tests. */
    void (*backup)(void *arg, struct request *req);
    const uint64_t *last_backup_ms;
    void *backup_arg;
    /* What /readyz misses, lent until the next call; NULL: this replica is ready. The hook is NULL in tests. */
    const char *(*why_not_ready)(void *arg);
    void *ready_arg;

    /* Made by front_init. */
    bool stopped; /* by front_stop: node and store may be gone */
    struct dispatch dispatch;
    struct pieces *pieces;
    struct proposals *proposals;
    struct admission *admission; /* NULL: the broker is open */
    struct freshness *freshness;
    struct gate *gate;
    struct clients *clients;
    struct hold *hold;
    struct pulls *pulls;
    struct flows *flows;
    struct stuck *stuck;
    struct leaders leaders;
    struct filters *filters;
    struct gather *gather;
    struct remote_subscriptions *remote_subscriptions;
    struct guard *guard;
    struct finished *finished;
    struct pushes *pushes;
    struct watchers *watchers;
    struct questions *questions;
    struct deliver *deliver;
    struct drainer *drainer;
    struct hasten *hasten;
    struct elsewhere *elsewhere;
    struct buf *address_clients; /* the last list of address_clients.h, or NULL */
    struct reset_notices *reset_notices;
    struct route_lookup *route_lookup;
    struct mover *mover;
    struct live_settings *live_settings;
    struct retention *retention;
    struct delay_levels *delays;
    struct delay_levels *check_pauses; /* transactionCheckLevels; none: transactionCheckInterval */
    struct disk_space_watch *disk_space;
    struct unique *unique;
    struct trace_share *trace_share;
    struct recent *recent;
    struct rng *rng;
    struct {
        struct piecework work; /* begins with this replica's office */
        struct walk groups;
    } wanting;
    struct front_counters *counters;
    struct {
        struct front_rate put, get, pulls;
        uint32_t hour; /* of the day, at the last sample */
        struct timer second;
    } rates;
};

void front_init(struct front *f);
/* From here on nothing is served: before node and transport go. Their last news may still come. */
void front_stop(struct front *f);
/* Free it all; after front_stop, when node, store and workers have called back for the last time. */
void front_release(struct front *f);

/* News from below, wired by broker.c. */
void front_on_changed(struct front *f, const struct dl_node_status *status); /* role, leader, serving */
void front_on_applied(struct front *f); /* once per turn in which entries were applied */
void front_on_conn_closed(struct front *f, uint64_t conn_id); /* a client's connection */

/* A group without an offset reads a queue from its beginning while the first message is no older than this. Clients
 * learn of new topics and queues every 30 s, and later when no nameserver answers. */
#define YOUNG_MS 600000u

#define DEFAULT_TRIES   16  /* of a message, when neither client nor group say how many */
#define SENDS_TRIES_MAX 121 /* from this version on (3.4.9) clients say how many they want */

/* ---- create.c: topics and groups that come into being by being used, and the first user ---- */

/* The topic, or NULL when the request was taken over: it starts over when the topic has been made (from
 * `template_topic`; %RETRY% topics need none), or has been answered (17 with a remark). `queues`: how many its client
 * wants at most. */
const struct topic *front_find_topic(const struct front *f, struct request *req, struct str name,
                                     struct str template_topic, int32_t queues);
/* Whether a group's retry or dead-letter topic is there. If not it is made, and the kept request starts over. */
bool front_has_topic(const struct front *f, struct pending *p, const char *name);
/* The same for a consumer group (26 when it may not be created). */
const struct group *front_find_group(const struct front *f, struct request *req, struct str name);
/* Returns true if the consumer group exists, or is created by its first use. */
bool front_may_use_group(const struct front *f, struct str name);
/* Propose a consumer group and its retry topic when missing; nobody waits (heartbeats). Does nothing unless this
 * replica serves. */
void front_want_group(const struct front *f, struct str group, bool retry_topic);
/* A proposed_fn for a kept request that makes or changes a topic: answers it when the nameservers know. */
void front_on_topic_put(void *request, int err, const struct dl_entry *e, const struct state_result *r);
/* Start of office: propose the system topics that are missing. */
void front_ensure_system_topics(const struct front *f);
/* Propose a Super user. Apply passes it over when there is one by then. `generated`: see struct account. */
void front_propose_first_admin(const struct front *f, char *name, char *secret, bool generated,
                               proposed_fn done, void *ctx);
/* The topics after which a first send makes its own are there, as far as the settings want them. */
bool front_has_templates(const struct front *f);
/* Topics this broker makes for itself (305; not sendable ones are refused with 16). */
bool front_is_system_topic(const struct front *f, struct str name);
bool front_is_unsendable_topic(struct str name);

/* ---- forms.c: JSON that several handlers and register.c share; `_members` write into an object begun before ---- */

void front_topic_config_json(struct jw *w, const struct topic *t, uint32_t permission_mask);
void front_data_version_json(struct jw *w, struct data_version v);
struct subscription;
void front_subscription_json(struct jw *w, const struct subscription *s);
void front_bans_json(struct jw *w, const struct state *s); /* forbiddenTable: {group: {topic: permission}} */
/* How many messages of a delay level wait no more; and that for each level that has had some. */
uint64_t front_delay_offset(const struct front *f, uint32_t level);
void front_delay_offset_members(struct jw *w, const struct front *f);
/* TopicConfigSerializeWrapper: its beginning, a row for each topic, its end. */
void front_topic_table_begin(struct jw *w, struct data_version version);
void front_topic_table_row(struct jw *w, const struct topic *t, uint32_t permission_mask);
void front_topic_table_end(struct jw *w);
#define FRONT_BODY_MAX (15u * 1024 * 1024) /* largest JSON answer */

#endif
