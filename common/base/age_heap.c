/* age_heap.c - a binary heap of messages by store time and position. */
#include "common/base/age_heap.h"

bool age_heap_is_older(const struct aged *a, const struct aged *b)
{
    return a->store_ms != b->store_ms ? a->store_ms < b->store_ms : a->position < b->position;
}

static void sift_down(struct age_heap *heap, uint64_t at, struct aged item)
{
    for (uint64_t child; (child = 2 * at + 1) < heap->count; at = child) {
        if (child + 1 < heap->count && age_heap_is_older(&heap->items[child + 1], &heap->items[child]))
            child++;
        if (!age_heap_is_older(&heap->items[child], &item))
            break;
        heap->items[at] = heap->items[child];
    }
    heap->items[at] = item;
}

void age_heap_build(struct age_heap *heap)
{
    for (uint64_t at = heap->count / 2; at-- > 0;)
        sift_down(heap, at, heap->items[at]);
}

void age_heap_replace_first(struct age_heap *heap, struct aged item)
{
    sift_down(heap, 0, item);
}

void age_heap_remove_first(struct age_heap *heap)
{
    heap->count--;
    sift_down(heap, 0, heap->items[heap->count]);
}
