/*
 * given_up.h - the transactions that were given up, and that no operator has dealt with yet.
 *
 * Each has a copy of its message in the one queue of TOPIC_GIVEN_UP, and is named here by that copy's offset. From
 * LEVEL_OWED on, the entry that resumes it records the copy as resent (dispositions.h). That record lasts as long as
 * the copy, while the outcome is forgotten after 16 million transactions (outcomes.c). Loop thread.
 */
#ifndef BROKER_STATE_TABLES_GIVEN_UP_H
#define BROKER_STATE_TABLES_GIVEN_UP_H

#include <stdint.h>

struct state;

/* Returns how many copies wait for an operator. It is 0 below LEVEL_OWED, where nothing records that one has acted. */
uint64_t given_up_count(const struct state *s);
/* Finds the first copy at or after *offset that waits for an operator. Returns false if there is none. */
bool given_up_next(const struct state *s, uint64_t *offset);
/* The same, but it also finds those that an operator has released, which can be resumed while they are stored. */
bool given_up_next_resumable(const struct state *s, uint64_t *offset);
/* Returns true if the copy is stored, and its transaction was not resumed with it. */
bool given_up_is_resumable(const struct state *s, uint64_t offset);
/* For apply only. The copy must be resumable, and the dispositions must have room. */
void given_up_record_resume(struct state *s, uint64_t offset);
/* For apply only. An operator has released all copies so far, so they wait no longer. */
void given_up_record_release(struct state *s);

#endif
