/*
 * redeliveries.h - messages that an operator has delivered to a group again, and dead letters that are settled.
 *
 * One entry stores the copies in the group's retry topic and records that it did, so that nothing is stored twice.
 * Dead letters are recorded as dispositions. A replay has a record of its own, with the next offset of each queue.
 * Loop thread; pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_TABLES_REDELIVERIES_H
#define BROKER_STATE_TABLES_REDELIVERIES_H

#include "broker/state/state.h"
#include "common/protocol/redelivery.h"

/* Limits the records of replays; the one that was used longest ago goes. Another value needs a new level. */
#define REPLAYS_MAX 1024u

struct replay {
    uint32_t round;       /* A later round of the same replay starts over. */
    uint32_t queue_count; /* Nothing of the other queues has been delivered. */
    uint64_t *next;       /* For each queue, this round is done with the offsets before this one. */
};

/* One run through the chosen messages of a topic. */
struct redelivery_run {
    struct str group;
    const struct topic *source;
    uint64_t id;
    uint32_t round;
    bool is_again; /* Dead letters are delivered whatever their state is. */
};

struct letter_span {
    uint64_t end;   /* The letters before this offset have the state, from the one that was asked for. */
    uint64_t at_ms; /* They have had it since this time at the latest. It is 0 if that is not known. */
    enum letter_state state;
};

/* Returns the record of the run's replay, whichever round that is in, or NULL. */
const struct replay *state_replay(const struct state *s, const struct redelivery_run *run);
/* Returns true if the run must not deliver this message, because that is done or the dead letter is settled. */
bool state_is_redelivered(const struct state *s, const struct redelivery_run *run, uint32_t queue_id,
                          uint64_t offset);

/* Returns true if `t` has the dead letters of this group. */
bool topic_has_letters_of(const struct topic *t, struct str group);
/* `t` is a dead-letter topic, and has the queue. */
struct letter_span state_letter_span(const struct state *s, const struct topic *t, uint32_t queue_id,
                                     uint64_t offset);
/* Returns how many dead letters of the queue are neither resent nor discarded, and 0 for any other topic. */
uint64_t state_letters_waiting(const struct state *s, const struct topic *t, uint32_t queue_id);
/* Returns the offset of the oldest message with which no operator has dealt, or the queue's end. `t` has dead letters,
 * or transactions that were given up. */
uint64_t state_first_unsettled(const struct state *s, const struct topic *t, uint32_t queue_id);

#endif
