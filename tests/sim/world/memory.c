/*
 * memory.c - makes the start of a process cheap. The product takes tables of several MiB, and counts on the kernel to
 * supply only the pages that are written. In one process with thousands of starts the C library would use freed memory
 * again, and clear all of it each time.
 */
#include <stdint.h>
#include <stdlib.h>
#include <sys/mman.h>

#include "broker/state/base/bloom.h"
#include "common/base/ensure.h"
#include "tests/sim/world/stand_in.h"

#define LARGE_BYTES (1u << 20)
#define PAGE_BYTES  65536u /* a multiple of any machine's */
#define TABLES_MAX  256u
#define BLOOM_BITS  (1u << 18)

/* They come from the heap, so that a leak still shows in a long run. */
static struct table {
    void *at;
    size_t bytes;
    bool is_used;
} tables[TABLES_MAX];

static void *take_table(size_t bytes)
{
    struct table *t = tables;
    for (; t->at && (t->is_used || t->bytes != bytes); t++)
        ENSURE(t + 2 < tables + TABLES_MAX);
    if (!t->at)
        *t = (struct table){.at = aligned_alloc(PAGE_BYTES, bytes), .bytes = bytes};
    int rc = t->at ? madvise(t->at, bytes, MADV_DONTNEED) : -1;
    ENSURE(rc == 0);
    t->is_used = true;
    return t->at;
}

/* NULL: it is an ordinary allocation. */
static struct table *table_of(const void *p)
{
    for (struct table *t = tables; p && (uintptr_t)p % PAGE_BYTES == 0 && t->at; t++)
        if (t->at == p)
            return t;
    return NULL;
}

STAND_IN(calloc);
void *__wrap_calloc(size_t count, size_t size)
{
    size_t bytes;
    if (__builtin_mul_overflow(count, size, &bytes) || bytes < LARGE_BYTES)
        return __real_calloc(count, size);
    return take_table((bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES);
}

STAND_IN(realloc);
void *__wrap_realloc(void *p, size_t bytes)
{
    ENSURE(!table_of(p));
    return __real_realloc(p, bytes);
}

STAND_IN(free);
void __wrap_free(void *p)
{
    struct table *t = table_of(p);
    if (t)
        t->is_used = false;
    else
        __real_free(p);
}

/* The Bloom filters use only their first pages. That also gives a short run some false positives. */
STAND_IN(bloom_add);
void __wrap_bloom_add(struct bloom *b, uint32_t name, uint32_t window)
{
    __real_bloom_add(b, name % BLOOM_BITS, window);
}

STAND_IN(bloom_maybe);
bool __wrap_bloom_maybe(const struct bloom *b, uint32_t name)
{
    return __real_bloom_maybe(b, name % BLOOM_BITS);
}
