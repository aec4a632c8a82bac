/*
 * gate_private.h - what the parts of the gate share; for gate*.c only.
 *
 *   gate.c           requests come, and are tried again: who handles them now?
 *     gate_propose.c     their entries on the way into our log
 *     gate_relay.c       their frames at the leader
 *       gate_async.c     answers before the commit
 *       gate_state.c     where a request is, and how it ends
 *         connections.h  the order of writes
 *
 * Each calls those below it only.
 */
#ifndef BROKER_FRONT_GATE_PRIVATE_H
#define BROKER_FRONT_GATE_PRIVATE_H

#include "broker/pipeline/request/connections.h"
#include "broker/pipeline/request/forming.h"
#include "broker/pipeline/request/gate.h"
#include "broker/pipeline/request/pacer.h"
#include "broker/state/forecast.h"

#define GATE_RETRY_MS 20u /* for what no event announces: a connection or lease that is there again */

#define REMARK_CHAIN_REFUSED "an earlier message of this connection was refused"

TAILQ_HEAD(pending_list, pending);

struct gate {
    struct gate_opts opts;
    struct gate_role role;
    uint64_t way; /* changes with leader and term, see turns.h */
    struct connections connections;
    struct pool records;
    struct pending_list waiting;
    uint64_t waiting_count;
    struct pending_list pulls; /* RELAYED, with ROW_LONG: the leader may hold them */
    struct pending_list early; /* PROPOSED and EARLY_WANTED, in the order of the log */
    struct forecast forecast;  /* for them */
    uint64_t held_bytes;       /* of frames and records, see is_held */
    uint64_t held_send_bytes;  /* It is the sends' part of that. */
    struct pending *next;      /* the round under way tries this one next; NULL: none is under way */
    uint64_t tries_left;       /* Limits the round, which returning requests could prolong for ever. */
    bool news;                 /* since the last round began: there will be another one at once */
    /* The log had no room for a request, so those with one of these flags need not try in this round. */
    uint32_t crowded;
    int32_t pauses; /* See gate_pause. */
    uint64_t current_until_ms;
    struct pending *handled;      /* whose handler runs; NULL: none, or it has ended */
    uint64_t kept, kept_pulls;    /* KEPT: short ones, and pulls of our own clients */
    bool ending;                  /* this process ends: pulls wait for nothing any more ... */
    bool stopped;                 /* ... and nor does anybody else */
    bool had_outage;              /* See gate_take_outage. */
    uint64_t relays, long_relays; /* under way; of these, with ROW_LONG */
    uint64_t forwarded_bytes;     /* It counts this term's writes among them; proposalsMaxBytes limits it. */
    struct timer retry;
    struct pacer pacer;
    char missing[FORMING_TEXT_MAX]; /* see gate_set_missing */
    struct gate_counters counters;
};

/* ---- gate_state.c ---- */

/* The only place where a request's state changes, with all that is counted by it. */
void gate_set_state(struct pending *p, enum pending_state state);
/* It waits, as the newest of all. */
void gate_wait(struct pending *p);
/* It has come back from wherever it was and surely was not stored: it waits again. */
void gate_come_back(struct pending *p);
/* Something has changed: look at all that wait, from the next turn of the loop on. */
void gate_try_soon(struct gate *g);
/* Like gate_is_full, for a request with these flags. */
bool gate_is_full_for(const struct gate *g, uint32_t flags, uint64_t more_bytes);
/* Its client has waited long enough, and is told why in vain. */
void gate_give_up(struct pending *p, const char *why);
/* The request is over, answered or not. */
void gate_forget(struct pending *p);
/* Nothing for the client: the replica that relayed the request hears what became of it. */
void gate_answer_relay(struct gate *g, uint64_t ticket, int err);

/* ---- gate_async.c ---- */

/* The entry of an `async` send was applied, or has failed. True: the request was answered before, and has ended now. */
bool gate_async_settle(struct pending *p, int err);

/* ---- gate_relay.c ---- */

/* Returns true if a request with these flags must wait until the leader has answered some forwarded writes. */
bool gate_must_hold_back(const struct gate *g, uint32_t flags);
/* True when the leader has it, or it can never have it and was answered. */
bool gate_relayed(struct pending *p);

#endif
