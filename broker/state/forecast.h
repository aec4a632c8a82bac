/*
 * forecast.h - which queue offsets the messages will get that are in the leader's log and not applied yet.
 *
 * An `async` sender is told its offset before the entry is committed (broker/pipeline/request/gate_async.c). The
 * forecast goes through the log ahead of apply and counts the messages of each queue. It never guesses: at an entry
 * whose outcome only apply knows it stops until that one is applied. Examples: a message that may be a repetition,
 * delayed messages that are delivered, a topic that is changed. It changes nothing in the state. Loop thread.
 */
#ifndef BROKER_STATE_FORECAST_H
#define BROKER_STATE_FORECAST_H

#include "broker/state/state.h"

/* Begins as all zeros. */
struct forecast {
    dl_index_t index;              /* of the last entry looked at */
    bool stopped;                  /* its outcome is not known */
    struct forecast_queue *queues; /* those that have got messages; at most all that exist */
};

/* The index of the entry that forecast_take wants next; 0: none until more is applied. */
dl_index_t forecast_next(struct forecast *f, const struct state *s);
/* Look at that entry; arguments as for state_apply. True: it holds messages, and state_apply will say *result of it. */
bool forecast_take(struct forecast *f, const struct state *s, struct dl_place place, uint32_t kind,
                   const uint8_t *body, uint32_t len, struct state_result *result);
/* Free everything and begin anew. Needed when the leader changes: the entries that were counted may be replaced. */
void forecast_clear(struct forecast *f);

#endif
