/*
 * directory.c - an array that grows at its end and shrinks at its front.
 */
#include "broker/state/index/directory.h"

#include <string.h>

#include "common/base/mem.h"

struct directory *directory_add(struct directory *d, struct block_ref ref)
{
    uint32_t count = directory_count(d);
    if (!d || d->end == d->cap) {
        if (d && d->begin >= d->cap / 2) {
            memmove(d->refs, d->refs + d->begin, count * sizeof *d->refs);
            d->begin = 0;
            d->end = count;
        } else {
            uint32_t begin = d ? d->begin : 0, cap = d ? d->cap * 2 : 4;
            size_t bytes = sizeof *d + cap * sizeof *d->refs;
            d = d ? mem_resize(d, 1, bytes) : mem_new(1, bytes);
            d->begin = begin;
            d->end = begin + count;
            d->cap = cap;
        }
    }
    const struct block_ref *last = count > 0 ? directory_at(d, count - 1) : NULL;
    if (!last || ref.oldest_ms < last->oldest_ms || ref.newest_ms < last->newest_ms)
        d->ordered_from = count;
    d->refs[d->end++] = ref;
    return d;
}

void directory_forget_first(struct directory *d)
{
    d->begin++;
    if (d->ordered_from > 0)
        d->ordered_from--;
}

uint32_t directory_find_position(const struct directory *d, uint64_t position)
{
    uint32_t low = 0, high = directory_count(d);
    while (low < high) {
        uint32_t middle = low + (high - low) / 2;
        if (directory_at(d, middle)->position < position)
            low = middle + 1;
        else
            high = middle;
    }
    return low;
}

/* Both searches halve the blocks that are in order, and go through the others one by one. */
uint32_t directory_first_since(const struct directory *d, uint32_t from, uint64_t store_ms)
{
    uint32_t low = from, high = directory_count(d);
    while (low < high) {
        uint32_t probe = low < d->ordered_from ? low : low + (high - low) / 2;
        if (directory_at(d, probe)->newest_ms < store_ms)
            low = probe + 1;
        else
            high = probe;
    }
    return low;
}

uint32_t directory_end_until(const struct directory *d, uint32_t end, uint64_t store_ms)
{
    uint32_t low = 0, high = end;
    while (low < high) {
        uint32_t ordered = low > d->ordered_from ? low : d->ordered_from;
        uint32_t probe = high <= ordered ? high - 1 : ordered + (high - ordered) / 2;
        if (directory_at(d, probe)->oldest_ms <= store_ms)
            low = probe + 1;
        else
            high = probe;
    }
    return low;
}
