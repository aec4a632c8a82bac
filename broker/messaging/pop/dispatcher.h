/*
 * dispatcher.h - the leader's record of one group that pops one topic. It is private to this folder.
 *
 * A pop is in exactly one place: in `arrived`, in `waiting` (and then also in the hold), or in a round. A dispatcher
 * builds one round at a time, while any number of its rounds wait for their commit. Only its filters are replicated:
 * a new leader begins with no dispatchers. Loop thread.
 */
#ifndef BROKER_POP_DISPATCHER_H
#define BROKER_POP_DISPATCHER_H

#include "broker/messaging/consume/hold.h"
#include "broker/messaging/groups/group_filters.h"
#include "broker/messaging/pop/claims.h"
#include "broker/messaging/pop/pop.h"
#include "common/base/table.h"

#define POPS_MAX 100000u /* It limits the pops that this replica holds. HOLD_MAX_BYTES limits their memory. */
#define POP_RECHECK_MS \
    1000u /* Resets and changed settings wake nobody, so waiting pops look again so often. */
#define POP_ANY_QUEUE UINT32_MAX

struct pop {
    struct held held; /* It comes first, because hold.c gives it back. */
    TAILQ_ENTRY(pop) link;
    struct dispatcher *dispatcher;
    /* It is set only while the pop visits its group's retry topic (retries.h), and is the dispatcher of its topic. */
    struct dispatcher *home;
    struct pending *request;
    void (*done)(struct pending *p, const struct pop_result *result);
    struct filter *filter;
    uint64_t filter_id; /* The filter's id in the dispatcher's set. */
    enum pop_kind kind;
    uint32_t queue_id; /* It may be POP_ANY_QUEUE. */
    uint32_t count_max, invisible_ms, max_attempts;
    int32_t client_retry_limit;
    uint32_t empty_rounds; /* It counts the committed rounds that gave it no message. */
    uint64_t attempt_id;   /* See attempt_id.h. It is 0 if there is nothing to repeat. */
    bool fifo, from_first;
    bool leaves_order_open; /* The request does not say whether it is FIFO. */
    bool is_order_imposed;  /* It is FIFO only because of its topic. */
    /* Its consumer may work on a batch in parallel, so a FIFO batch has at most one message of each key. */
    bool is_one_per_key;
    bool may_grow; /* See pop_request. */
    bool has_waited;
    bool has_visited_retries; /* It has been there since it last waited. */
    bool was_woken;           /* Its current round was begun because there seemed to be work. */
};
TAILQ_HEAD(pop_list, pop);

/* In a given queue, the pops of one class all find work, or none does. */
#define POP_CLASSES (2 * (POP_NOTIFY + 1))
static inline uint32_t pop_class(const struct pop *pop)
{
    return 2 * (uint32_t)pop->kind + pop->fifo;
}

struct dispatcher {
    /* It comes first, because hold.c gives it back. While a pop waits, it is added or `has_news` is set. */
    struct watch watch;
    /* The filter of `watch`, or NULL. The dispatcher is one of its owners. */
    struct filter *watched;
    /* For a filter that is not indexed by tags, these are the ends of the queues when the watch was added. */
    uint64_t *watched_from;
    uint32_t watched_queues;
    uint64_t skip_due_ms; /* See dispatcher_leaves_unread. */
    struct pops *pops;
    struct str group, topic; /* Both have a NUL behind them. */
    uint32_t topic_uid;
    struct pop_list arrived, waiting;
    uint32_t waiting_in_class[POP_CLASSES];
    struct claims claims;
    struct group_filters *filters; /* It is one of their holders. */
    uint32_t users;                /* Its pops, rounds and dead letters keep it alive. */
    uint32_t lingering_acks; /* So many of its leases have an ack of Java's that is not yet committed. */
    uint32_t late_loads;     /* So many loads from the archive have outlasted their rounds. */
    uint32_t rotation;       /* The next round begins at this queue. */
    uint64_t checked_ms;     /* It is the lease time at which the waiting pops last found nothing. */
    bool has_news;           /* The waiting pops may find something. */
    bool is_behind;          /* Its last round has left messages. */
    bool is_ready;           /* It is in the `ready` of its siblings. */
    bool is_paused;          /* It serves nobody until its timer fires. */
    bool is_backing_off;     /* It serves only `arrived` until its timer fires. */
    bool is_building;        /* A round waits for the disk or for an SQL filter. */
    /* These are cached from policy.h, with the sum of the table versions that they were read from. */
    bool is_ordered, is_fifo_topic;
    bool is_marked_ordered; /* See first_use_keeps_order. */
    uint32_t priority_percent;
    uint64_t policy_version;
    uint64_t retries_quiet_until_ms; /* Before this loop time, its pops do not look for retries. */
    struct timer timer;
    struct topic_dispatchers *siblings;
    TAILQ_ENTRY(dispatcher) ready_link;
    UT_hash_handle hh;
    char names[];
};

struct pops {
    const struct front *f;
    struct flows *flows;
    struct pulls *pulls;
    struct recent *recent;
    struct hold *hold;
    struct filters *filters;
    struct rng *rng;
    struct gather *gather;
    const struct group_progress *group_progress;
    struct reader_tracker *reader_tracker;
    struct subscription_queries *subscription_queries;
    struct steps *steps;
    struct pool single_acks; /* It has the records of requests that acknowledge one message. */
    struct topic_dispatchers *topics;
    struct dispatcher
        *last_found; /* The acks of one entry usually have the same dispatcher. It may be NULL. */
    TAILQ_HEAD(, topic_dispatchers) ready; /* These topics have a ready dispatcher. */
    struct timer turn;                     /* It serves the ready dispatchers. */
    bool is_scheduled;
    bool reads_ahead; /* A round loads index blocks early. Only one may, to leave room for other loads. */
    uint32_t count, dead_letters; /* These count the pops, and the dead letters that are being stored. */
    uint64_t bytes, round_bytes;  /* These sum up the memory of pops, and of messages that await a commit. */
};

/* Returns the dispatcher, or NULL. */
struct dispatcher *dispatcher_find(struct pops *pops, struct str group, uint32_t topic_uid);
/* Returns the dispatcher, which is made if need be. It frees itself some time after its last user has gone. */
struct dispatcher *dispatcher_get(struct pops *pops, struct str group, const struct topic *t);
/* Calls `visit` for every dispatcher. It may free the one that it gets. */
void dispatchers_visit(struct pops *pops, void (*visit)(struct dispatcher *d));
void dispatcher_free(struct dispatcher *d);
/* Returns its topic, or NULL if that was deleted. */
const struct topic *dispatcher_topic(const struct dispatcher *d);

/* Has the dispatcher served soon. */
void dispatcher_schedule(struct dispatcher *d);
/* Takes the next dispatcher to serve, or returns NULL. Topics take turns, and so do the dispatchers of each. */
struct dispatcher *dispatchers_take_ready(struct pops *pops);
/* Has the waiting pops of all groups on this topic look again, in bounded steps. */
void dispatchers_wake_topic(struct pops *pops, uint32_t topic_uid);
/* Makes sure that the dispatcher hears of the messages that its pops want. Call it before looking for messages. */
void dispatcher_watch(struct dispatcher *d);
/* Returns an offset such that the pop's filter drops all messages from `from` to just before it, or `from`. */
uint64_t dispatcher_unmatched_to(const struct pop *pop, uint32_t queue_id, uint64_t from);
/* Returns true if a filtered pop that has found nothing before should not read these new messages yet. Otherwise each
 * message that it drops would cost a log entry. The watch ends the delay, and so does skip_due_ms. */
bool dispatcher_leaves_unread(const struct pop *pop, uint32_t queue_id, uint64_t from, uint64_t end);

/* Has the dispatcher served soon, and its waiting pops look again. `d` may be NULL. */
void dispatcher_wake(struct dispatcher *d);
/* Serves nobody for a moment, so that a lasting failure does not become a busy loop. */
void dispatcher_pause(struct dispatcher *d);
/* A woken pop with this filter has found nothing, and would be woken again at once. No waiting pop is woken for a
 * moment, and then those with other filters go first. */
void dispatcher_back_off(struct dispatcher *d, uint64_t filter_id);

/* Puts a pop into `arrived`. */
void dispatcher_enqueue(struct pop *pop);
/* Puts a pop into `arrived` of the dispatcher of its group's retry topic. */
void dispatcher_visit_retries(struct pop *pop, const struct topic *retries);
/* Ends that visit, and puts the pop into `arrived` of its own dispatcher. After a failure, that dispatcher's pops leave
 * the retry topic alone for a while. */
void dispatcher_leave_retries(struct pop *pop, bool has_failed);
/* The pop has found nothing in its own topic: it waits, or is answered if it cannot. */
void dispatcher_park(struct pop *pop);
/* Takes a pop out of `waiting`. */
void dispatcher_unpark(struct pop *pop);

/* Each of these frees a pop that is in no list. This one answers it; `result` needs no more than status and data. */
void dispatcher_answer(struct pop *pop, struct pop_result result);
/* The pop has been refused, or its client has gone. */
void dispatcher_end(struct pop *pop);
/* The pop starts over, here or at the next leader. */
void dispatcher_give_back(struct pop *pop);

#endif
