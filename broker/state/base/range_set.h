/*
 * range_set.h - disjoint ranges of offsets in ascending order, each with a kind and a time.
 *
 * The set is a treap whose priorities are hashes of the ranges' beginnings. Every operation takes logarithmic time.
 */
#ifndef BROKER_STATE_BASE_RANGE_SET_H
#define BROKER_STATE_BASE_RANGE_SET_H

#include <stdint.h>

#define RANGE_COUNTED_KINDS 3u /* range_set_count knows the kinds below this. */

struct disposition {
    uint64_t first, end;             /* `end` lies behind the last offset. */
    uint64_t earliest_ms, latest_ms; /* They differ when neighbours were joined. */
    uint8_t kind;
};

/* Zeroed memory is empty. */
struct range_set {
    struct range_node *root;
};

/* Adds a copy of the range, which must not be empty or overlap another. */
void range_set_add(struct range_set *set, const struct disposition *range);
/* Removes the range that begins at `first`, which must exist. */
void range_set_remove(struct range_set *set, uint64_t first);
/* Returns the first range that ends behind `offset`, or NULL. It is lent until it is removed. */
const struct disposition *range_set_from(const struct range_set *set, uint64_t offset);
/* Returns how many offsets below `end` lie in ranges of this kind. */
uint64_t range_set_count(const struct range_set *set, uint8_t kind, uint64_t end);
/* Removes all ranges, and returns their number. */
uint32_t range_set_clear(struct range_set *set);

#endif
