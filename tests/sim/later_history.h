/*
 * later_history.h - messages that are delivered later, and transactions: what their senders wanted and were told,
 * against what comes into which queue, and when. The rules' numbers are those of docs/internals/testing.md:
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
#include "tests/sim/world.h"

#define SIM_CHECKS_MAX     3u
#define SIM_LATER_QUEUES   2u
#define SIM_LATER_BODY_MAX 300u

struct later_history;

/* Where such a message can lie. Each place is a queue; its own are those with the numbers 0 and 1. */
enum later_place { LATER_TIMERS = SIM_LATER_QUEUES, LATER_HALVES, LATER_GIVEN_UP, LATER_PLACES };
struct later_queue {
    const char *topic;
    uint32_t queue;
};
extern const struct later_queue later_queues[LATER_PLACES];

/* What its sender wants. */
struct later_message {
    bool half;       /* a transaction */
    uint64_t due_ms; /* wall clock; 0: at once, when it is committed */
    uint32_t queue, body_len;
};

/* Where a replica's log has a message that waits. */
struct later_row {
    uint64_t position, queue_offset, number;
    uint32_t size;
};

struct later_history *later_history_new(struct world *w);
void later_history_free(struct later_history *h);

/* Messages are known by their numbers, which are in their bodies. */
uint64_t later_sent(struct later_history *h, const struct later_message *m);
const struct later_message *later_message(const struct later_history *h, uint64_t number);
/* Where it is, or was, when it came first; it was acknowledged, or its sender was asked. */
const struct later_row *later_first_row(const struct later_history *h, uint64_t number);
/* An entry that carries these messages, in the form that they have there. `place` 0: in their own queues. */
struct buf *later_pack(const struct later_history *h, const struct ProtobufCMessage *command,
                       const uint64_t *numbers, uint32_t count, uint32_t place);
/* What waits at this position, where the agenda of a replica has a row; NULL, and a rule is broken: nothing does. */
const struct later_row *later_find(struct later_history *h, struct replica *r, const struct due *due);

/* Some replica is the first to apply this entry. */
void later_on_apply(struct later_history *h, struct replica *r, const struct dl_entry *e);

/* What clients do and hear. A timer is decided, too: HALF_ROLLED_BACK recalls it. */
void later_acked(struct later_history *h, uint64_t number);
void later_refused(struct later_history *h, uint64_t number);
void later_decides(struct later_history *h, uint64_t number, enum half_outcome outcome);
void later_answered(struct later_history *h, uint64_t number, enum half_outcome outcome, int32_t code);

/* Nothing waits for its time or its sender any more. */
bool later_is_settled(const struct later_history *h);
/* Nothing is under way any more, and all replicas are equal. */
void later_at_end(struct later_history *h);

#endif
