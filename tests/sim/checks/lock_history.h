/*
 * lock_history.h - checks the queue locks of one group's orderly consumers, and the order in which they get messages.
 * The rules' numbers are those of tests/sim/README.md:
 *
 *   B35 An orderly consumer gets a message only when its group has consumed all earlier ones of its key, also those in
 *       other queues after a change of the queue count that keeps order.
 *   B36 Two consumers never hold one queue's lock at a time. A lock is refused only while another consumer may hold it.
 *
 * A lock lasts SIM_LOCK_MS, give or take what the clocks of two leaders differ by.
 */
#ifndef TESTS_SIM_LOCK_HISTORY_H
#define TESTS_SIM_LOCK_HISTORY_H

#include "tests/sim/checks/topic_history.h"

/* A consumer is known by a number above 0, which is also its client id. */
struct lock_history *lock_history_new(struct world *w, struct topic_history *topic);
/* These two check the response to a request for a lock, which was sent at `sent_us`. */
void lock_history_granted(struct lock_history *h, uint64_t client, uint32_t queue, uint64_t sent_us);
void lock_history_refused(struct lock_history *h, uint64_t client, uint32_t queue, uint64_t sent_us);
/* Records that an unlock is sent now. */
void lock_history_unlocks(struct lock_history *h, uint64_t client, uint32_t queue);
/* Returns true if the consumer surely holds the lock now. */
bool lock_history_holds(const struct lock_history *h, uint64_t client, uint32_t queue);
/* Checks and records that a holder consumes the message with this body now. */
void lock_history_consumed(struct lock_history *h, struct str body);

#endif
