/*
 * hold.h - long polling: who waits for messages of a queue.
 *
 * A waiter is woken once: by a message, by its time, or because this replica leads no longer. Many may have to be woken
 * at the same moment, so they are woken in pieces (common/runtime/pieces.h). watches.h says which messages wake whom.
 * What a waiter is, pull or otherwise, is not known here. Loop thread.
 */
#ifndef BROKER_FRONT_HOLD_H
#define BROKER_FRONT_HOLD_H

#include <sys/queue.h>

#include "broker/pipeline/filter/watches.h"
#include "common/rpc/client_handle.h"
#include "common/runtime/pieces.h"

#define HOLD_MAX        200000u      /* so many may wait */
#define HOLD_MAX_BYTES  (128u << 20) /* memory of all that wait */
#define HOLD_LONGEST_MS 35000u       /* below the time for which a follower waits for the leader's answer */

enum hold_end {
    HOLD_NEWS,        /* messages have come, or this replica leads no longer: look again */
    HOLD_TIME_IS_UP,  /* until_ms has passed */
    HOLD_NOBODY_WAITS /* the client's connection has closed */
};

/* Somebody who waits; part of the waiter's own memory. */
struct held {
    void (*wake)(struct held *w, enum hold_end why); /* it is no longer held; may be held again */
    uint64_t until_ms;                               /* loop time, at most HOLD_LONGEST_MS from now */
    struct client_handle handle;                     /* of its client, if that is connected to this replica */
    size_t bytes;                                    /* memory it takes */
    /* After a wake, the filter is known to drop all messages from hold_add_filtered's `end` to just before this. */
    uint64_t unmatched_to;
    bool has_left; /* See hold_on_leave. */
    /* private */
    struct watch watch;
    uint32_t queue_id, watch_bytes;
    uint64_t member; /* 0: none */
    LIST_ENTRY(held) of_conn, of_time, of_member;
    struct held_conn *conn;
};

/* A consumer. It is known by its client id, or by its connection (pending_client) while that is empty. */
struct hold_member {
    struct str group, client_id;
    uint64_t connection;
};

struct hold *hold_new(struct loop *loop, struct pieces *pieces);
/* Those who still wait are told that their time is up. */
void hold_free(struct hold *h);

/* ERR_BUSY: too many wait. ERR_CLOSED: the client's connection has closed meanwhile. ERR_TIMEOUT: this process ends,
 * and it is a client of its own (those of other replicas wait for the next leader); or the waiter has left. */
int hold_add(struct hold *h, struct held *w, struct str topic, uint32_t queue_id) MUSTCHECK;
/* The same for a waiter at `end`, the queue's end, that wants only some messages. */
int hold_add_filtered(struct hold *h, struct held *w, const struct watch_filter *only, uint32_t queue_id,
                      uint64_t end) MUSTCHECK;
/* Takes a held waiter out without waking it. */
void hold_remove(struct hold *h, struct held *w);
uint64_t hold_count(const struct hold *h);

/* Watches all queues of a topic, without a deadline, for somebody who serves several waiters. `only` may be NULL. The
 * watch is removed before its on_due is called, which is at the latest in hold_free. */
void hold_watch(struct hold *h, struct watch *w, struct str topic, const struct watch_filter *only);
void hold_unwatch(struct hold *h, struct watch *w);

/* All who wait for this queue must look again, whatever their filters. Apply may call it: nobody is woken yet. */
void hold_on_arrival(struct hold *h, struct str topic, uint32_t queue_id);
/* Once per turn in which entries were applied: wake those who wait for them. */
void hold_run(struct hold *h);
/* Notes whose request this is, until hold_forget_member. It need not be held. */
void hold_note_member(struct hold *h, struct held *w, struct hold_member member);
/* The same for a request whose filter is its group's subscription, for hold_on_subscribe. */
void hold_note_subscriber(struct hold *h, struct held *w, struct str group);
/* The group's subscriptions have changed, so those requests would sleep through messages that it wants now.
 * hold_run wakes them. */
void hold_on_subscribe(struct hold *h, struct str group);
/* It must be called before such a waiter is freed, and may be after hold_free. */
void hold_forget_member(struct held *w);
/* The member has unregistered. Its requests get `has_left`, so that their time is up. That does no harm to another
 * process with the same id, which asks again. */
void hold_on_leave(struct hold *h, struct hold_member member);
/* This replica leads no longer: wake everybody. */
void hold_on_not_serving(struct hold *h);
/* This process ends: tell everybody that the time is up. */
void hold_end_all(struct hold *h);

extern const struct module hold_module;

#endif
