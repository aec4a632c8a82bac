/* ring.c - see ring.h. */
#include "tests/sim/world/ring.h"

#include "common/base/mem.h"

static uint64_t all_bytes;

uint64_t ring_add(struct ring *r, const void *row, size_t bytes)
{
    if (r->count == r->cap && r->cap < RING_ROWS) {
        uint64_t more = r->cap > 0 ? r->cap : 64;
        r->cap += more;
        r->row_bytes = bytes;
        r->rows = mem_resize(r->rows, r->cap, bytes);
        all_bytes += more * bytes;
    }
    uint64_t number = r->count++;
    memcpy(ring_at(r, number), row, bytes);
    return number;
}

void ring_release(struct ring *r)
{
    all_bytes -= r->cap * r->row_bytes;
    free(r->rows);
}

uint64_t ring_bytes(void)
{
    return all_bytes;
}
