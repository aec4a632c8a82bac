/*
 * light.h - what the front may read of light queues, their offsets and leases, and lite subscriptions.
 *
 * A light queue is a list of positions in the log; its messages are stored in ordinary topics. It exists from its
 * first message until it expires or the log has forgotten its last one. Rows that a group is owed are held beyond that,
 * and are read through their topic's objects (archive/archive.h). A lite topic is a light queue with a parent.
 *
 * Loop thread. Pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_LIGHT_LIGHT_H
#define BROKER_STATE_LIGHT_LIGHT_H

#include <sys/queue.h>

#include "broker/state/state.h"
#include "common/base/table.h"
#include "common/protocol/lite.h"

/* The front refuses sends beyond these two, which limit the memory of all light queues. */
#define LIGHT_QUEUES_MAX 4000000u
#define LIGHT_ROWS_MAX   64000000u
/* Apply enforces these, so another value needs a new level. */
#define LIGHT_DISPATCH_MAX     64u      /* Limits the light queues of one message. */
#define LIGHT_CURSORS_MAX      8000000u /* Limits the offsets of all groups on all light queues. */
#define LITE_SUBSCRIPTIONS_MAX 100000u  /* Limits the subscriptions of all clients. */

/* With topic_uid 0 it is a plain light queue, and `name` begins with LIGHT_PREFIX. Otherwise it is a lite topic. */
struct light_name {
    uint32_t topic_uid;
    struct str name;
};

/* Returns true if a plain light queue may have this name at the group's feature level. */
bool light_name_is_allowed(const struct state *s, struct str name);
/* Returns true if the group may have offsets on that topic's light queues: it is defined, or needs no definition. */
bool light_group_is_known(const struct state *s, uint32_t topic_uid, struct str group);

/* An index row without its tag hash, packed by rows.c. */
struct light_row {
    uint64_t high, low;
};

/* There may be millions, so a queue with one message is a single allocation. */
struct light_queue {
    struct light_queue *next; /* in its hash bucket */
    struct light_cursor *cursors;
    uint64_t id;    /* It is never used again, also not for a later queue of this name. */
    uint64_t first; /* the offset of the first row; the log may have forgotten its message */
    union {
        struct light_row only; /* if count is 1 */
        struct {
            struct light_row *rows;
            uint32_t capacity;
        };
    };
    uint32_t count, topic_uid;
    uint32_t held; /* 1 more than the index of the first row that outlives the log, or 0 */
    uint8_t name_len;
    char name[]; /* A NUL follows. */
};

static inline struct light_name light_name_of(const struct light_queue *q)
{
    return (struct light_name){q->topic_uid, {q->name, q->name_len}};
}

/* Returns the offset of the queue's next message; 0 for NULL. */
static inline uint64_t light_end(const struct light_queue *q)
{
    return q ? q->first + q->count : 0;
}

#define LIGHT_NOT_HELD UINT64_MAX

/* Returns the offset from which the rows outlive the log, or LIGHT_NOT_HELD. */
static inline uint64_t light_held_from(const struct light_queue *q)
{
    return q->held > 0 ? q->first + q->held - 1 : LIGHT_NOT_HELD;
}

/* Returns the offset of the first message that is kept; 0 for NULL. */
uint64_t light_min(const struct state *s, const struct light_queue *q);
/* Returns the row at an offset from q->first to before light_end. Its tag_hash is 0, and its time never falls. */
struct index_row light_row_at(const struct light_queue *q, uint64_t offset);
/* Returns the first kept offset that was stored at store_ms or later, or else the end. `q` may be NULL. */
uint64_t light_offset_at_time(const struct state *s, const struct light_queue *q, uint64_t store_ms);
/* The same for the first that lies at this position in the log, or behind it. */
uint64_t light_offset_at(const struct state *s, const struct light_queue *q, dl_pos_t position);

/* Returns the queue, or NULL. */
struct light_queue *light_find(const struct state *s, struct light_name name);
/* Returns the first queue of a hash bucket below light_counts().buckets, or NULL. A scan in ascending order meets
 * every queue at least once, also if the table grows meanwhile. */
struct light_queue *light_bucket(const struct state *s, uint32_t bucket);
/* Returns true if LIGHT_SWEEP would change the queue. It expires if its last message is older than idle_before_ms. */
bool light_needs_sweep(const struct state *s, const struct light_queue *q, uint64_t idle_before_ms);
/* Returns true if a group that has begun to read the queue has not finished it. */
bool light_is_being_read(const struct state *s, const struct light_queue *q);

struct light_counts {
    uint32_t queues, buckets, cursors, leases, subscriptions;
    uint64_t rows;
};
struct light_counts light_counts(const struct state *s);

/* ---- consumption ---- */

/* The deliveries of one message of a lite topic. */
struct lite_delivery {
    uint64_t pop_ms; /* It differs for each delivery, and is part of the receipt handle. */
    /* The end of invisible_ms by this replica's monotonic clock, or 0. It is not replicated: see lite_blocked_until. */
    uint64_t local_end_ms;
    uint64_t first_ms; /* The first pop time, or 0 after a restart. Apply must not depend on it. */
    uint32_t invisible_ms, attempts;
    bool acked;
    bool suspended;  /* The next delivery does not count as an attempt. */
    bool unanswered; /* The lease's attempt id stands for it, and its consumer has not changed it since. */
    /* A later pop has taken an earlier message without this one. It is not replicated, so only the leader may act on
     * it, before a proposal. After a restart it is also set if the earlier message has only been changed. */
    bool is_left_behind;
};

/* Returns the wall time of the earliest delivery that this replica knows. */
static inline uint64_t lite_first_ms(const struct lite_delivery *d)
{
    return d->first_ms != 0 ? d->first_ms : d->pop_ms;
}

/* The messages from offset `first` on that a group has been given; at most LITE_POP_MAX. */
struct lite_lease {
    uint64_t first;
    uint64_t attempt_id; /* It is that of the last pop (attempt_id.h), or 0. */
    uint32_t count;
    struct lite_delivery deliveries[];
};

struct light_progress {
    uint64_t offset;          /* of the first kept message that the group has not consumed */
    uint64_t version;         /* the entry that last changed this progress; 0 if none has */
    bool is_stored;           /* Otherwise `offset` is only where the group would begin. */
    struct lite_lease *lease; /* may be NULL */
    uint64_t acked_from; /* From here to `offset`, only acknowledgements and skips have passed messages. */
};

/* Returns how far the group has consumed the queue, which may be NULL. */
struct light_progress light_progress(const struct state *s, const struct light_queue *q, struct str group);
/* Returns the deliveries of the message at this offset, or NULL if the lease (which may be NULL) lacks it. */
struct lite_delivery *lite_delivery_at(struct lite_lease *lease, uint64_t offset);
/* Returns the monotonic time until which some unacknowledged message is invisible, or 0. An invisible time begins at
 * the first call that sees it, so it never ends early, whatever the clocks of earlier leaders said. */
uint64_t lite_blocked_until(const struct light_progress *p, uint64_t now_ms);
/* Returns how many offsets from p->offset on cover the open, unanswered deliveries with this attempt id. */
uint32_t lite_lost_count(const struct light_progress *p, uint64_t attempt_id);

/* The values of LightSeek.origin and LiteAck.action in proto/command.proto. */
enum light_origin { LIGHT_STAY, LIGHT_AT_OFFSET, LIGHT_AT_TIME, LIGHT_REWIND };
enum lite_action { LITE_ACK, LITE_CHANGE, LITE_RENEW /* a change that keeps the handle */ };

/* ---- subscriptions ---- */

/* A consumer group on one parent topic, or (topic_uid 0) on the plain light queues. */
struct light_group {
    uint64_t id;
    /* The last reset of all its queues: older cursors are void, and a queue without one begins at that time, or at
     * that position in the log if it comes first. */
    uint64_t reset_index, reset_ms, reset_position;
    struct lite_client *clients; /* a hash table by name */
    UT_hash_handle hh, by_id;
    uint32_t topic_uid; /* With `name` it is the key of hh. */
    char name[GROUP_NAME_MAX + 1];
};

/* A member of a group that has at least one subscription. */
struct lite_client {
    uint64_t id;
    struct light_group *group;
    LIST_HEAD(, lite_subscription) subscriptions;
    uint32_t count;
    UT_hash_handle hh;
    char name[];
};

struct lite_subscription {
    struct lite_client *client;
    struct lite_audience *audience;
    char *name; /* of the lite topic */
    LIST_ENTRY(lite_subscription) of_client, of_topic;
};

/* Returns the first of all groups, or NULL; hh.next leads to the others. */
const struct light_group *light_groups(const struct state *s);
/* Returns the group, or NULL if it has neither offsets nor subscriptions there. */
struct light_group *light_group_find(const struct state *s, uint32_t topic_uid, struct str group);
/* Calls `visit` for each group that has a stored offset on the queue. */
void light_visit_groups(const struct state *s, const struct light_queue *q,
                        void (*visit)(void *arg, const struct light_group *g), void *arg);
/* Returns the client, or NULL. `g` may be NULL. */
struct lite_client *lite_client_find(const struct light_group *g, struct str client);
/* Returns the first subscription to a lite topic, which need not exist, or NULL; of_topic leads to the others. */
struct lite_subscription *lite_subscribers(const struct state *s, struct light_name name);
/* Returns the client's subscription to that lite topic of its parent, or NULL. `c` may be NULL. */
struct lite_subscription *lite_subscription_find(const struct state *s, const struct lite_client *c,
                                                 struct str name);

/* Apply calls these on every replica. They must not propose anything. */
struct light_watcher {
    /* The queue has got a message or has gone (`group` is empty), or a group's progress or subscriptions on it have
     * changed. With an empty name, that group's progress has changed on all lite topics of the parent. */
    void (*on_change)(void *arg, struct light_name name, struct str group);
    /* Another client of an exclusive group holds the lite topic. */
    void (*on_displaced)(void *arg, const struct lite_client *client, struct str lite_topic);
    void *arg;
};
void light_watch(struct state *s, struct light_watcher watcher);

#endif
