/*
 * claims.h - what the uncommitted steps of one dispatcher will take.
 *
 * The lease table shows only applied entries. With the claims added to it, the next round can be planned before the
 * last one is on disk. They only avoid conflicts: apply checks every step again. The exception is a dead letter,
 * of which apply checks only the handle. Loop thread.
 */
#ifndef BROKER_POP_CLAIMS_H
#define BROKER_POP_CLAIMS_H

#include "broker/state/leases/leases.h"

/* The uncommitted steps that move one queue's cursor. */
struct cursor_claim {
    uint64_t cursor; /* The cursor will be here. It is valid while there are steps. */
    uint32_t steps, leases;
    bool failed; /* A step has failed, so those behind it will fail, too. It is cleared with the last one. */
};

/* All zeros is a valid, empty set. */
struct claims {
    struct cursor_claim *cursors;
    uint32_t cursor_count;
    struct claim *items;
};

void claims_release(struct claims *claims);

/* Records a step before it is proposed. */
void claims_add(struct claims *claims, const struct lease_step *step);
/* Removes a step that was added, when its entry is decided. */
void claims_remove(struct claims *claims, const struct lease_step *step, bool succeeded);

/* Record a change that keeps its handle, from before it is proposed until it is decided. It claims no message. */
void claims_add_renewal(struct claims *claims, uint32_t queue_id, uint64_t offset);
void claims_remove_renewal(struct claims *claims, uint32_t queue_id, uint64_t offset);

struct cursor_claim claims_cursor(const struct claims *claims, uint32_t queue_id);
/* Returns true if a step will change or end the lease at this offset. */
bool claims_have_lease(const struct claims *claims, uint32_t queue_id, uint64_t offset);
/* Returns true if a step may extend the lease at this offset, and keep its handle. */
bool claims_have_renewal(const struct claims *claims, uint32_t queue_id, uint64_t offset);
/* Returns true if a step will add a lease with this FIFO key. */
bool claims_have_key(const struct claims *claims, uint32_t queue_id, uint64_t key);

#endif
