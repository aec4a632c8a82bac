/*
 * leases.h - the replicated state of POP consumption: what the front may read, and the steps that change it.
 *
 * For each group and queue there is a cursor, and a lease for each message below the cursor that is not acknowledged.
 * The group's committed offset follows the lowest lease, or the cursor if there is none.
 *
 * Every step states what it expects, and does nothing if that no longer holds. So the leader may propose steps while
 * earlier ones are uncommitted, and hands out a message only when its step has the outcome LEASE_DONE.
 *
 * FIFO. Leases with the same nonzero key form a chain in the order of their offsets. The first of a chain can be taken
 * when none of the chain is in flight. A later one can be taken only by the receiver that has taken its predecessor
 * in the same entry. A new message whose key is busy is deferred, so that the cursor can pass it.
 *
 * Other writers of the committed offset. A reset voids all leases of the queue. A pull consumer's commit ends the
 * leases below its offset. A commit that moves backwards acts as a reset, but is ignored while the request mode is POP.
 *
 * All functions run on the loop thread. Pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_LEASES_LEASES_H
#define BROKER_STATE_LEASES_LEASES_H

#include "broker/state/state.h"

#define LEASE_STEPS_MAX     4096u  /* Steps in one entry. */
#define LEASE_MESSAGES_MAX  65536u /* The sum of `count` in one entry, without START, SKIP and DROP. */
#define LEASE_KEY_BATCH_MAX 64u    /* Messages of one FIFO key that one receiver takes at once. */
/* Once the lease table is half full, a FIFO pop looks for free keys only while the queue has fewer leases than this. */
#define FIFO_LOOKAHEAD_MAX 8192u
#define LEASE_MEMORY_BYTES 192u /* A lease takes so much of the budget. */

struct lease {
    uint64_t offset;
    uint64_t visible_ms; /* Lease time at which it expires. It is in flight until then. */
    uint64_t pop_ms;     /* Identifies the current delivery in receipt handles; 0 while deferred. */
    uint64_t key;        /* From lease_key; 0 if the message is not consumed in order. */
    uint64_t attempt_id; /* See attempt_id.h. A consumer's change clears it, as the response has arrived. */
    uint32_t attempt;    /* Deliveries so far; 0 while deferred. */
    /* The last two serve only to report a stall. The checkpoint lacks them, so apply must not depend on them. */
    uint32_t holder;   /* See state_lease_note_holder. It is 0 if this replica does not know the consumer. */
    uint64_t first_ms; /* Lease time of the first delivery, or of the loaded checkpoint; 0 while deferred. */
};

/* One group's consumption of one queue. */
struct lease_queue {
    uint64_t cursor;     /* The first offset that was neither taken, deferred nor skipped. */
    uint64_t min_pop_ms; /* New pop times begin here, so handles from before a reset stay void. */
    uint64_t moved_ms;   /* Lease time of the last change by a step other than CHANGE and RELEASE. */
    uint64_t lowest_ms;  /* Lease time at which the lowest lease last ended. The checkpoint lacks it. */
    uint32_t count;      /* Open leases, deferred ones included. */
};

/* ---- time ---- */

/* Returns the lease time in ms. It has no relation to wall clocks: it runs on from the time of the last applied entry
 * with this replica's monotonic clock, so no lease expires early under a new leader. `leader_term` is the term if
 * this replica leads and has applied all entries of earlier terms, and otherwise 0. Followers call it periodically. */
uint64_t state_lease_time(struct state *s, uint64_t mono_ms, dl_term_t leader_term);

/* ---- reading ---- */

/* Returns NULL if the group does not consume the queue by POP. The readers below accept NULL as an empty queue. */
const struct lease_queue *state_lease_queue(const struct state *s, struct str group, const struct topic *t,
                                            uint32_t queue_id);
/* Sets the offset at which TAKE, DEFER and SKIP must begin: the cursor, or else the committed offset. It may lie below
 * the queue's first retained message (use DROP). Returns false if the group has neither (use START). */
bool state_lease_cursor(const struct state *s, struct str group, const struct topic *t, uint32_t queue_id,
                        uint64_t *cursor);
/* Returns how many more leases fit into this queue. From LEVEL_READERS on, an empty one always has room. */
uint32_t state_lease_capacity(const struct state *s, const struct lease_queue *q);
/* Limits the memory for leases, on this replica only. The three functions below obey it, and apply does not. */
void state_lease_set_budget(struct state *s, uint64_t bytes);
/* Returns the part of the capacity that a leader may use. It follows the same rules, for a smaller table. */
uint32_t state_lease_room(const struct state *s, const struct lease_queue *q);
/* Returns the part of that room which a FIFO pop may use; see FIFO_LOOKAHEAD_MAX. */
uint32_t state_lease_lookahead(const struct state *s, const struct lease_queue *q);
/* Returns true if the group gets no new message of this queue until a lease ends. */
bool state_lease_queue_is_full(const struct state *s, const struct lease_queue *q);
/* Returns true if this replica has applied both the delivery with this pop time and its end. */
bool state_lease_is_over(const struct lease_queue *q, uint64_t offset, uint64_t pop_ms);
/* Returns true if RETAKE accepts the lease at this lease time. Of a FIFO key only the first can be due. */
bool state_lease_is_due(const struct lease *lease, uint64_t time_ms);
/* Returns the lease at exactly this offset, or NULL. */
const struct lease *state_lease(const struct lease_queue *q, uint64_t offset);
/* Returns the first lease at this offset or behind it, or NULL. */
const struct lease *state_lease_from(const struct lease_queue *q, uint64_t offset);
/* Fills `due` with up to `max` leases that RETAKE accepts at this lease time, by ascending offset, and returns their
 * number. The one that is longest overdue is always among them. Of a FIFO key only the first lease is listed. */
uint32_t state_leases_due(const struct lease_queue *q, uint64_t time_ms, const struct lease **due,
                          uint32_t max);
/* Returns the earliest lease time at which a lease is due, or UINT64_MAX if there is no lease. */
uint64_t state_lease_next_due_ms(const struct lease_queue *q);
/* Fills `found` with up to `max` leases whose attempt id has this base, by ascending offset. Returns their number. */
uint32_t state_leases_of_attempt(const struct lease_queue *q, uint64_t base, const struct lease **found,
                                 uint32_t max);
/* These two return the lease's neighbour with the same FIFO key, or NULL. */
const struct lease *state_lease_next_of_key(const struct lease *lease);
const struct lease *state_lease_previous_of_key(const struct lease *lease);
/* Returns the last lease with this FIFO key. NULL means that the key is free, so a new message with it can be taken. */
const struct lease *state_lease_last_of_key(const struct lease_queue *q, uint64_t key);
/* Returns the FIFO key, never 0, for a message group. Messages without one pass the empty string and share a key. */
uint64_t lease_key(struct str message_group);

/* Returns how many messages at `from` or behind it are acknowledged or skipped. With the committed offset as `from`,
 * the true lag is the queue's end minus `from` minus this number. */
uint64_t state_lease_settled(const struct lease_queue *q, uint64_t from);

struct lease_counts {
    uint32_t in_flight;   /* Delivered and not expired. */
    uint32_t retried;     /* Delivered more than once, and still not acknowledged. */
    uint32_t max_attempt; /* The highest attempt of an open lease. */
    /* The delivered message that has been unfinished for longest, or NULL, and the lease time since when. A first
     * delivery may have waited in its consumer's buffer, so its time begins anew when the lowest lease ends. */
    const struct lease *unfinished;
    uint64_t unfinished_ms;
};
/* Counts the queue's leases at this lease time. It visits each of them, so it is meant for operators' requests. */
struct lease_counts state_lease_counts(const struct lease_queue *q, uint64_t time_ms);

/* Remembers, on this replica only, a nonzero number for the consumer that has the lease at this offset. It does nothing
 * if there is no such lease, or its present delivery has one. */
void state_lease_note_holder(const struct lease_queue *q, uint64_t offset, uint32_t holder);
/* Returns the number of deferred leases, and sets *first to the first that waits behind no other of its key. Returns 0
 * if there is no such lease. It visits each lease, too. */
uint32_t state_leases_deferred(const struct lease_queue *q, uint64_t *first);

/* ---- steps (CMD_LEASE_STEPS) ---- The numbers are stored in the log. */

enum lease_step_kind {
    /* Sets the cursor to `offset` if the group has no offset in the queue. Otherwise the outcome is LEASE_STALE. From
     * LEVEL_READERS on, the offsets that a group's first batch implies for unreadable queues do not count. */
    LEASE_START = 1,
    /* Leases `count` messages at the cursor, which must be `offset`, with attempt 1. All of them, or none. */
    LEASE_TAKE = 2,
    /* Like TAKE for messages that wait behind their `key`: they get attempt 0 and are due when the key is free.
     * From LEVEL_READERS on the key may be 0, for messages that wait for a consumer with another filter. */
    LEASE_DEFER = 3,
    /* Moves the cursor, which must be `offset`, past `count` messages that the filter rejects. */
    LEASE_SKIP = 4,
    /* Forgets everything below `offset`, leases included, because retention has deleted those messages. */
    LEASE_DROP = 5,
    /* Delivers the due or deferred lease at `offset` with `pop_ms`, with attempt + 1 and a greater `new_pop_ms`. */
    LEASE_RETAKE = 6,
    /* Ends those of the `count` leases from `offset` on whose pop time is `pop_ms`, expired or not. With pop time 0 it
     * ends deferred leases. STALE: a lease has another pop time. GONE: there was none. */
    LEASE_ACK = 7,
    /* Lets the lease at `offset` with `pop_ms` expire `invisible_ms` from now. A nonzero `new_pop_ms`, which must be
     * greater, replaces its handle, and from LEVEL_READERS on its attempt id. An expired FIFO lease can be changed as
     * long as nobody has retaken its key. */
    LEASE_CHANGE = 8,
    /* Like CHANGE for `count` leases, and takes the attempt back: the delivery did not reach a consumer. */
    LEASE_RELEASE = 9,
};

struct lease_step {
    uint8_t kind;      /* enum lease_step_kind */
    uint16_t receiver; /* TAKE, RETAKE with a key: tells the pops of one entry apart. */
    uint32_t queue_id;
    uint32_t count;        /* START, DROP, RETAKE and CHANGE ignore it. */
    uint32_t invisible_ms; /* TAKE, RETAKE, CHANGE, RELEASE: counted from the entry's lease time. */
    uint64_t offset;
    uint64_t pop_ms;     /* TAKE: of the delivery, not 0. Other steps: the one that the lease must have. */
    uint64_t key;        /* TAKE, DEFER */
    uint64_t new_pop_ms; /* RETAKE, CHANGE, RELEASE */
    uint64_t attempt_id; /* TAKE, RETAKE, CHANGE, RELEASE */
};

enum lease_outcome {
    LEASE_DONE,
    LEASE_GONE,    /* The offset lies below the cursor and has no lease: it was acknowledged before. */
    LEASE_STALE,   /* The cursor or the pop time differs, or the group has not got that far in the queue. */
    LEASE_BLOCKED, /* The lease is in flight, or its FIFO key is busy. */
    LEASE_FULL,    /* A limit of leases or offsets is reached. */
    LEASE_INVALID, /* The topic, queue or messages do not exist, or the step is malformed. */
};

#define LEASE_STEP_BYTES 45u
/* Writes one step as the field LeaseBatch.steps holds it. `queue_id` must be below QUEUES_MAX. */
void lease_step_encode(const struct lease_step *step, uint8_t out[LEASE_STEP_BYTES]);
/* Reads what lease_step_encode wrote. */
struct lease_step lease_step_decode(const uint8_t in[LEASE_STEP_BYTES]);
/* Returns one enum lease_outcome for each step, batch after batch, of the CMD_LEASE_STEPS that was just applied
 * with code 0. CMD_LEASE_DEAD_LETTER has one outcome. */
const uint8_t *state_lease_outcomes(const struct state *s);

#endif
