/*
 * ring.h - what a checker remembers: rows that are numbered from 0, of which the newest RING_ROWS are kept. That is
 * all of a usual run, and about an hour of a long one. To ask for an older row ends the process: no rule is ever
 * skipped for want of memory.
 */
#ifndef TESTS_SIM_RING_H
#define TESTS_SIM_RING_H

#include <stddef.h>
#include <stdint.h>

#include "common/base/ensure.h"

#define RING_ROWS (1u << 20)

/* All zero: empty. */
struct ring {
    char *rows;
    size_t row_bytes;
    uint64_t count, cap; /* count: of all that were ever added */
};

/* A copy of this row gets the next number, which is returned. All rows have one size; they may move. */
uint64_t ring_add(struct ring *r, const void *row, size_t bytes);
void ring_release(struct ring *r);
/* The memory of all rings. */
uint64_t ring_bytes(void);

static inline uint64_t ring_first(const struct ring *r)
{
    return r->count > RING_ROWS ? r->count - RING_ROWS : 0;
}

static inline void *ring_at(const struct ring *r, uint64_t number)
{
    ENSURE(number >= ring_first(r) && number < r->count);
    return r->rows + number % RING_ROWS * r->row_bytes;
}

#endif
