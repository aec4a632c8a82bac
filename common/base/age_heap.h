/* age_heap.h - a binary heap that has the oldest message in items[0]. The caller owns the array. */
#ifndef COMMON_AGE_HEAP_H
#define COMMON_AGE_HEAP_H

#include <stdbool.h>
#include <stdint.h>

struct aged {
    uint64_t store_ms, position;
    uint64_t reference; /* The caller's handle for the message. */
};

struct age_heap {
    struct aged *items;
    uint64_t count;
};

bool age_heap_is_older(const struct aged *a, const struct aged *b);
/* Orders items that are in any order. */
void age_heap_build(struct age_heap *heap);
void age_heap_replace_first(struct age_heap *heap, struct aged item);
void age_heap_remove_first(struct age_heap *heap);

#endif
