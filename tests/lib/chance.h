/* chance.h - random choices that only tests make, from the seeded generator of common/base/rng.h. */
#ifndef TESTS_LIB_CHANCE_H
#define TESTS_LIB_CHANCE_H

#include "common/base/ensure.h"
#include "common/base/rng.h"

/* Returns a number from `lo` to `hi`, both included. */
static inline uint64_t rng_between(struct rng *r, uint64_t lo, uint64_t hi)
{
    ENSURE(lo <= hi);
    if (hi - lo == UINT64_MAX)
        return rng_next(r);
    return lo + rng_below(r, hi - lo + 1);
}

/* Returns 1 with the probability `p`, and otherwise 0. */
static inline int rng_chance(struct rng *r, double p)
{
    return (double)(rng_next(r) >> 11) * 0x1p-53 < p;
}

#endif
