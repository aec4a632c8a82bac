/*
 * context.h - the state of a client, which all its modules share. Programs include ledgermq.h only.
 *
 * Threads: what is marked [loop] belongs to the client's own thread. An application's thread copies its arguments
 * and posts them there; when it needs an answer, it waits on a condition (client_ask). What both sides touch in a
 * producer or consumer is guarded by a mutex of its own.
 */
#ifndef CLIENT_BASE_CONTEXT_H
#define CLIENT_BASE_CONTEXT_H

#include "client/base/options.h"
#include "client/base/report.h"
#include "client/message/limits.h"
#include "client/message/wire.h"
#include "common/runtime/loop.h"
#include <pthread.h>
#include <sys/queue.h>

#define CLIENT_GROUPS_MAX   256u
#define CLIENT_CONTACTS_MAX 16u

struct route;
struct topic;
TAILQ_HEAD(topic_list, topic);

/* A connection for lmq_client_request. */
struct contact {
    char address[ADDRESS_MAX];
    struct caller *caller; /* NULL: a free place */
    uint32_t asking;       /* requests without an answer */
    uint64_t used_ms;      /* when the last one ended */
};

struct lmq_client {
    struct lmq_options options;
    char id[128];
    struct credentials *credentials; /* or NULL; a carrier has none of its own */
    struct loop *loop;
    pthread_t thread;
    /* NULL without enableMsgTrace; see trace.h */
    struct trace_queue *traces;
    struct tracer *tracer;
    /* NULL without enableReconciliation; see tally.h */
    struct tally_table *tallies;
    struct tally_reporter *reporter;
    struct lmq_client *carrier; /* sends for both */
    struct spooler *spooler;    /* NULL without enableLocalSpool; see spooler.h */
    /* [loop] from here */
    struct group *groups[CLIENT_GROUPS_MAX];
    uint32_t group_count;
    uint32_t greeted_groups;          /* so many of them got the last heartbeat */
    struct pending_request *requests; /* see replies.h */
    struct route_cache *route_cache;  /* NULL: none is kept */
    struct sources *sources;          /* see sources.h */
    struct contact contacts[CLIENT_CONTACTS_MAX];
    struct topic *topics; /* by name */
    /* NULL, or who has the last word when sources say something about a topic that had the route `known`. It takes
     * over `told`, which is NULL for "no such topic", and returns the same kind of thing. For tools/mqspool. */
    struct route *(*amend_route)(void *arg, const char *topic, const struct route *known, struct route *told);
    void *amend_arg;
    struct topic_list by_asking, by_use; /* the same in other orders, see directory.c */
    struct timer poll, refresh, heartbeat, overdue;
    uint64_t overdue_ms; /* when the next caller gives up waiting for a route */
    bool refresh_set, heartbeat_set, closing;
    struct trouble troubles[TROUBLES_MAX];
    bool telling; /* tell_program has been posted */
    TAILQ_HEAD(, lmq_producer) producers;
    TAILQ_HEAD(, lmq_consumer) consumers;
    struct uniq uniq;
};

#endif
