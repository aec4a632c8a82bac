/*
 * plan_store.h - the plans that wait to be confirmed. On the loop's thread.
 *
 * Whoever applies a plan takes it out of the store first, so it is applied once, however many requests ask for that.
 * A restart empties the store.
 */
#ifndef CONSOLE_PLANS_PLAN_STORE_H
#define CONSOLE_PLANS_PLAN_STORE_H

#include "console/plans/proposal.h"

#define PLAN_STORE_MAX       64u
#define PLAN_STORE_MAX_BYTES (16u << 20)

struct stored_plan {
    struct proposal *proposal;
    uint64_t end_ms; /* by clock_mono_ms */
    size_t bytes;
};

/* Stands in for a plan while a worker applies it. Two plans for one object must not run side by side: both would find
 * the dead letters unsent, or each would write a topic's settings without the other's change. */
struct claim {
    char id[PROPOSAL_ID_SIZE];
    char object[PLAN_NAME_MAX + 1];
    bool has_several; /* objects: it counts as having all */
    struct claim *next;
};

/* Zeroed memory is empty. */
struct plan_store {
    struct stored_plan at[PLAN_STORE_MAX]; /* oldest first */
    uint32_t count;
    size_t bytes;
    struct claim *claims;
};

/* Takes the plan over. The oldest ones make room. */
void plan_store_put(struct plan_store *s, struct proposal *p, uint64_t end_ms);
/* Free those whose time is up at `now_ms`; UINT64_MAX: all. */
void plan_store_expire(struct plan_store *s, uint64_t now_ms);
struct stored_plan *plan_store_find(struct plan_store *s, const char *id); /* NULL: not there */
struct stored_plan plan_store_take(struct plan_store *s, struct stored_plan *found);

/* False: another plan has claimed the object. Else `c` is lent until plan_store_end_claim, which ignores any other. */
bool plan_store_claim(struct plan_store *s, const struct proposal *p, struct claim *c) MUSTCHECK;
void plan_store_end_claim(struct plan_store *s, const struct claim *c);
bool plan_store_has_claim(const struct plan_store *s, const char *id);

#endif
