/*
 * shelf.h - the plans that wait for their users' yes. On the loop's thread.
 *
 * Whoever applies a plan takes it off the shelf first, so it is applied once, however many requests ask for that.
 * A restart empties the shelf.
 */
#ifndef CONSOLE_PLANS_SHELF_H
#define CONSOLE_PLANS_SHELF_H

#include "console/plans/proposal.h"

#define SHELF_PLANS_MAX 64u
#define SHELF_MAX_BYTES (16u << 20)

struct shelved {
    struct proposal *proposal;
    uint64_t end_ms; /* by clock_mono_ms */
    size_t bytes;
};

/* Zeroed memory is empty. */
struct shelf {
    struct shelved at[SHELF_PLANS_MAX]; /* oldest first */
    uint32_t count;
    size_t bytes;
    bool resending; /* for its user: a plan that resends dead letters is being applied */
};

/* Takes the plan over. The oldest ones make room. */
void shelf_put(struct shelf *s, struct proposal *p, uint64_t end_ms);
/* Free those whose time is up at `now_ms`; UINT64_MAX: all. */
void shelf_expire(struct shelf *s, uint64_t now_ms);
struct shelved *shelf_find(struct shelf *s, const char *id); /* NULL: not there */
struct shelved shelf_take(struct shelf *s, struct shelved *found);

#endif
