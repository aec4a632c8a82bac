/*
 * drain.h - a *drain* copies a topic's backlog, and all that follows, into a new and wider topic inside the brokers
 * (`mqadmin relayTopic`, docs/operate/consumer-lag.md). It is known by its target. Each broker group drains its own
 * queues.
 *
 *   start --> running <--> paused --fold--> folding --the readers have finished the target--> folded
 *
 * Every action may be repeated, for example after one broker group has not answered. The calls wait, as those of ask.h.
 */
#ifndef CLIENT_ADMIN_DRAIN_H
#define CLIENT_ADMIN_DRAIN_H

#include "admin/site.h"

#define DRAIN_NAME_SIZE 256u

struct drain_order {
    /* "start", "pause", "resume", "fold", or "cancel": the group goes on at the point of switch, and the target stays
     * as it is. */
    const char *action;
    const char *target;
    bool dry_run; /* the views say what would be */
    int64_t rate; /* start, resume: messages a second for each broker group; 0: no limit; -1: as it is */
    /* For "start". Texts other than `source` may be NULL. */
    const char *source;
    int64_t queues; /* of the target on each broker group; the target must not exist */
    const char
        *group; /* from its offsets on, and it gets nothing more of the source; NULL: from the beginning */
    const char *readers; /* the group that consumes the target; NULL: `group` */
    const char *key; /* the property that keeps messages together, or "none"; NULL: sharding key, else KEYS */
    bool paused;     /* the point of switch is taken at "resume" */
};

/* A queue of the source. */
struct drain_queue {
    int64_t switched, next, end; /* offsets: the point of switch, what is copied next, the queue's end */
};

/* One drain at one broker group. */
struct drain_view {
    char broker[ROUTE_NAME_MAX];
    char source[DRAIN_NAME_SIZE], target[DRAIN_NAME_SIZE], group[DRAIN_NAME_SIZE], readers[DRAIN_NAME_SIZE];
    char phase[16];   /* as drawn above, or "cancelled" */
    char trouble[16]; /* why a running one stands still: "diskFull", "unreadable", "notStored"; or "" */
    int64_t rate, started_ms;
    int64_t copied, left; /* messages */
    int64_t keyless;      /* of the copied: they were not spread, but stay with the others of their queue */
    int64_t expired;      /* retention took them before they were copied */
    int64_t unread;       /* in the target, by the readers */
    int64_t clients;      /* of `group`, online. What they hold uncommitted at the switch is consumed twice */
    uint32_t queue_count;
    struct drain_queue *queues; /* by queue id */
};

/* Zeroed memory is empty. To be released after an error as well. */
struct drain_views {
    struct drain_view *at;
    uint32_t count, cap;
};
void drain_views_release(struct drain_views *views);

/* `brokers`: the route of the source for "start", else of the target. All are asked for a dry run first, so a refusal
 * (ERR_INVALID; ERR_UNSUPPORTED from RocketMQ and older versions) changes nothing anywhere. */
int drain_change(struct site site, const struct route *brokers, const struct drain_order *order,
                 struct drain_views *out, struct err *err) MUSTCHECK;
/* The request that drain_change sends to each broker group. */
void drain_request(struct remoting_out *q, const struct drain_order *order, bool dry_run);
/* The drains of these broker groups from or into `topic`; NULL: all. */
int drain_list(struct site site, const struct route *brokers, const char *topic, struct drain_views *out,
               struct err *err) MUSTCHECK;

#endif
