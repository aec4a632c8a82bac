/*
 * packed_rows.h - a constant table of numbers in little memory, by frame-of-reference encoding. A column stores its
 * minimum once, and each value as the distance from it, in as many bits as the largest distance needs.
 */
#ifndef BROKER_STATE_PACKED_ROWS_H
#define BROKER_STATE_PACKED_ROWS_H

#include <stddef.h>
#include <stdint.h>

#define PACKED_COLUMNS_MAX 6u

struct packed_rows;

/* Packs values[row * columns + column]. There is at least one row. Release the result with free. */
struct packed_rows *packed_rows_new(const uint64_t *values, uint32_t rows, uint32_t columns);
uint64_t packed_rows_get(const struct packed_rows *p, uint32_t row, uint32_t column);
/* Returns the size of its allocation. */
size_t packed_rows_bytes(const struct packed_rows *p);

#endif
