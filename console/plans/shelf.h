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

/* Stands in for a plan while a worker applies it. Two plans for one object must not run side by side: both would find
 * the dead letters unsent, or each would write a topic's settings without the other's change. */
struct claim {
    char id[PROPOSAL_ID_SIZE];
    char object[PLAN_NAME_MAX + 1];
    bool has_several; /* objects: it counts as having all */
    struct claim *next;
};

/* Zeroed memory is empty. */
struct shelf {
    struct shelved at[SHELF_PLANS_MAX]; /* oldest first */
    uint32_t count;
    size_t bytes;
    struct claim *claims;
};

/* Takes the plan over. The oldest ones make room. */
void shelf_put(struct shelf *s, struct proposal *p, uint64_t end_ms);
/* Free those whose time is up at `now_ms`; UINT64_MAX: all. */
void shelf_expire(struct shelf *s, uint64_t now_ms);
struct shelved *shelf_find(struct shelf *s, const char *id); /* NULL: not there */
struct shelved shelf_take(struct shelf *s, struct shelved *found);

/* False: another plan has claimed the object. Else `c` is lent until shelf_end_claim, which ignores any other. */
bool shelf_claim(struct shelf *s, const struct proposal *p, struct claim *c) MUSTCHECK;
void shelf_end_claim(struct shelf *s, const struct claim *c);
bool shelf_has_claim(const struct shelf *s, const char *id);

#endif
