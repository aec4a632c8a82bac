/*
 * rows.h - a growing array of structs that consist of 64-bit numbers, and its stored form.
 *
 * The stored form is the number of rows, and then each number as its difference from the one above it. All are varints,
 * and the differences are zigzag-encoded. Pure.
 */
#ifndef DLEDGER_ARCHIVE_ROWS_H
#define DLEDGER_ARCHIVE_ROWS_H

#include "common/base/buf.h"
#include "common/base/err.h"

struct rows {
    uint64_t *values;
    uint32_t count, cap, columns;
};

/* NOLINTNEXTLINE(cert-arr39-c): a row may be a single uint64_t. */
#define ROWS_OF(type) ((struct rows){.columns = sizeof(type) / sizeof(uint64_t)})

static inline void *rows_at(const struct rows *r, uint32_t index)
{
    return r->values + (size_t)index * r->columns;
}

/* Returns NULL if there is none. */
static inline void *rows_last(const struct rows *r)
{
    return r->count > 0 ? rows_at(r, r->count - 1) : NULL;
}

/* Appends a copy, and returns it. Earlier rows may move. */
void *rows_add(struct rows *r, const void *row);
/* Leaves it empty. */
void rows_release(struct rows *r);
/* Sorts by the first column, and keeps the order of equal rows. */
void rows_sort(struct rows *r);
/* Returns the index of the first row that is not less than (a, b) in its first two columns, or the count. */
uint32_t rows_lower_bound(const struct rows *r, uint64_t a, uint64_t b);
/* Returns the first row that has `a` in its first column, or NULL. */
void *rows_find(const struct rows *r, uint64_t a);

void rows_encode(const struct rows *r, uint32_t first, uint32_t count, struct bld *out);
/* Appends the rows with which `in` begins. ERR_MALFORMED. */
int rows_decode(struct rd *in, struct rows *r) MUSTCHECK;

#endif
