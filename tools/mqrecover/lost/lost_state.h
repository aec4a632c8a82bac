/*
 * lost_state.h - what export-lost needs of a superseded replica's state: its origin in the archive, and the logical
 * queues of static topics. The log names only physical queues, which the promoted site may number differently.
 */
#ifndef BROKER_RECOVERY_LOST_STATE_H
#define BROKER_RECOVERY_LOST_STATE_H

#include "broker/state/state.h"
#include "dledger/store/store.h"

/* The state is lent, and may be NULL. */
struct lost_state *lost_state_new(const struct state *state);
void lost_state_free(struct lost_state *s);

/* Returns 0 if there is none. */
uint64_t lost_state_origin(const struct lost_state *s);
/* Returns that origin's writers, or NULL without a state. */
const struct archive_writers *lost_state_writers(const struct lost_state *s);
/* Call this for the lost entries in their order. Only they know a topic that has been deleted since. */
void lost_state_note_entry(struct lost_state *s, const struct dl_entry *e);
/* Returns the logical queue of the message at this position, or -1 if none is known. */
int64_t lost_state_logical_queue(const struct lost_state *s, const struct message *m, uint64_t position);
bool lost_state_is_static(const struct lost_state *s, struct str topic);

#endif
