/*
 * view.h - a queue as the next round will find it: the lease table with the dispatcher's claims added.
 * A view is valid until the next entry is applied or the next step is claimed. Loop thread.
 */
#ifndef BROKER_POP_VIEW_H
#define BROKER_POP_VIEW_H

#include "broker/messaging/consume/precedence.h"
#include "broker/messaging/pop/dispatcher.h"

/* The queues of a pop are first, first + stride, and so on. */
struct queue_list {
    uint32_t first, stride, count;
};

static inline uint32_t queue_list_at(struct queue_list list, uint32_t place)
{
    return list.first + place * list.stride;
}

struct view {
    const struct lease_queue *leases; /* It may be NULL. */
    uint32_t queue_id;
    uint64_t min, max; /* The offsets from min to max - 1 exist. */
    uint64_t cursor;   /* It is `min` if the group has not started. */
    uint32_t room;     /* So many messages at the cursor may be leased now. */
    bool is_started;   /* The group has a cursor or an offset. */
    bool is_trimmed;   /* Retention has deleted messages that the group has not finished. */
};

/* Returns the queues that the pop reads. A pop that names a queue also serves its share of those that routes hide. */
struct queue_list view_queues(const struct pop *pop, const struct topic *t);
struct view view_of(const struct pop *pop, const struct topic *t, uint32_t queue_id);
/* Sets *end behind the last message that may be taken at the cursor. After a change of the queue count, a FIFO pop must
 * wait for older queues. With ERR_AGAIN, load the index row *missing and ask again. */
int view_end(const struct pop *pop, const struct view *view, uint64_t *end,
             struct row_name *missing) MUSTCHECK;
/* Fills `due` with up to `max` unclaimed leases that are due at this lease time, and returns their number. */
uint32_t view_due(const struct pop *pop, const struct view *view, uint64_t time_ms, const struct lease **due,
                  uint32_t max);
/* Returns true if a round for this pop would find something to do. It reads no message, so filters do not count. */
bool view_has_work(const struct pop *pop, const struct topic *t, uint64_t time_ms);

/* Returns how many messages the consumers of this dispatcher can hold unacknowledged. It may be too high. */
uint64_t view_held(const struct dispatcher *d);

#endif
