/* deletion_order.h - what the steps of one deletion (deleter.h) share. Leader; loop thread. */
#ifndef BROKER_RETENTION_DELETION_ORDER_H
#define BROKER_RETENTION_DELETION_ORDER_H

#include "broker/pipeline/request/gate.h"
#include "broker/storage/retention/owed.h"

struct deletion_order {
    const struct front *f;
    /* The log between them is to go. They are equal if only topics' own retention is due. */
    dl_pos_t begin, before;
    const struct owed *owed; /* Its positions are sorted. */
    dl_term_t term;
    uint64_t rewinds; /* see state_rewinds */
};

/* Returns true while what was surveyed still holds, and this replica may act on it. Ask before each proposal. */
static inline bool deletion_order_holds(const struct deletion_order *o)
{
    const struct front *f = o->f;
    return !f->stopped && gate_can_write(f->gate) && gate_role(f->gate)->term == o->term &&
           state_rewinds(f->state) == o->rewinds;
}

/* The end of a step. `rc` is ERR_CLOSED if the order no longer holds, and ERR_TIMEOUT if an entry is undecided. */
typedef void (*deletion_step_fn)(void *arg, int rc);

#endif
