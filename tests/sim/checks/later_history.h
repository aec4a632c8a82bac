/*
 * later_history.h - messages that are delivered later, and transactions: what their senders wanted and were told,
 * against what comes into which queue, and when. The rules' numbers are those of tests/sim/README.md:
 *
 *   B10 what a committed transaction sends is in its queue once, what was rolled back never. Who does not decide is
 *       asked, SIM_CHECKS_MAX times at most. The first decision counts: a later one is answered like it, or refused
 *   B11 no timer is early, none is lost or comes twice, and none is late when all is well
 *   B14 the leader's log has every message that still waits, however much it has forgotten
 *
 * These messages have a topic of their own, numbers of their own, and wait in queues that nobody consumes.
 */
#ifndef TESTS_SIM_LATER_HISTORY_H
#define TESTS_SIM_LATER_HISTORY_H

#include "broker/state/state.h"
#include "dledger/store/store.h"
#include "tests/sim/world/world.h"

#define SIM_CHECKS_MAX     3u
#define SIM_LATER_QUEUES   2u
#define SIM_LATER_BODY_MAX 300u

struct later_history;

/* Where such a message can lie. Each place is a queue; its own are those with the numbers 0 and 1. */
enum later_place { LATER_TIMERS = SIM_LATER_QUEUES, LATER_HALVES, LATER_GIVEN_UP, LATER_PLACES };

/* What its sender wants. */
struct later_message {
    bool half;       /* a transaction */
    uint64_t due_ms; /* wall clock; 0: at once, when it is committed */
    uint32_t queue, body_len;
};

struct later_history *later_history_new(struct world *w);
void later_history_free(struct later_history *h);

/* Messages are known by their numbers, which are in their bodies. */
uint64_t later_sent(struct later_history *h, const struct later_message *m);
const struct later_message *later_message(const struct later_history *h, uint64_t number);
/* Some replica is the first to apply this entry. */
void later_on_apply(struct later_history *h, struct replica *r, const struct dl_entry *e,
                    const struct state_result *result);
/* A message of another checker, whose body begins with this number, has begun to wait. B14 holds for it too. */
void later_on_waiting(struct later_history *h, uint64_t number, const struct message *m);
/* This replica serves, so its log must have all that waits. */
void later_check_waiting(struct later_history *h, struct replica *r);

/* What clients do and hear. A timer is decided, too: HALF_ROLLED_BACK recalls it. */
void later_acked(struct later_history *h, uint64_t number, uint64_t position, uint64_t queue_offset);
/* A producer is asked about this message. False: a rule is broken. */
bool later_asked(struct later_history *h, struct str message, uint64_t position, uint64_t queue_offset,
                 uint64_t *number);
void later_refused(struct later_history *h, uint64_t number);
void later_decides(struct later_history *h, uint64_t number, enum half_outcome outcome);
void later_answered(struct later_history *h, uint64_t number, enum half_outcome outcome, int32_t code);

/* Nothing waits for its time or its sender any more. */
bool later_is_settled(const struct later_history *h);
/* Nothing is under way any more, and all replicas are equal. */
void later_at_end(struct later_history *h);

#endif
