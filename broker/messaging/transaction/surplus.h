/*
 * surplus.h - chooses the undecided transactions that are given up so that new ones are accepted.
 *
 * Apply refuses a half message at three limits: the transactions of one producer group, the producer groups that have
 * any, and all waiting messages. The last hundredth of each limit is kept free, so that sends need not wait for this.
 * What reaches into it is the surplus. The oldest transactions go first, but none before its CHECKS_STEADY check-backs.
 * There may be a million, so one call looks at HALVES_AT_ONCE of them. Loop thread.
 */
#ifndef BROKER_TRANSACTION_SURPLUS_H
#define BROKER_TRANSACTION_SURPLUS_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

/* The progress of the search. It begins as all zeros. */
struct surplus {
    uint64_t from;          /* The position of the next half message to look at. */
    uint64_t rest_until_ms; /* Loop time. A search that has reached the end does not begin again before it. */
};

/* Returns the milliseconds until surplus_choose has work, or UINT64_MAX if there is no surplus. */
uint64_t surplus_wait_ms(const struct surplus *s, const struct front *f);

/* Fills `chosen`, the oldest first, and returns their number. They are lent until the next entry is applied.
 * The caller gives up as many as it can, and sets `from` behind the last one that it has dealt with. */
uint32_t surplus_choose(struct surplus *s, const struct front *f, const struct half *chosen[HALVES_AT_ONCE]);

#endif
