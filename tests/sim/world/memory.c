/*
 * memory.c - makes memory cheap, which otherwise takes a third of the time.
 *
 * The product takes tables of several MiB, and counts on the kernel to
 * supply only the pages that are written. In one process with thousands of starts the C library would use freed memory
 * again, and clear all of it each time.
 *
 * Smaller blocks are kept for the next request of their size. Not under a sanitizer, which must see each one freed.
 */
#include "tests/sim/world/memory.h"

#include <malloc.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#include "broker/state/base/bloom.h"
#include "common/base/ensure.h"
#include "tests/sim/world/stand_in.h"

#define LARGE_BYTES (2u << 20)
#define PAGE_BYTES  65536u /* a multiple of any machine's */
#define TABLES_MAX  256u
#define BLOOM_BITS  (1u << 18)
#define BLOCK_MIN   63u /* The C library rounds smaller blocks up to another of our sizes. */
#define SHELVES     61u
#define SHELF_BYTES (256u << 10) /* More would not be in the cache of the processor. */

#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define SANITIZED true
#elif defined(__has_feature)
#define SANITIZED (__has_feature(address_sanitizer) || __has_feature(thread_sanitizer))
#else
#define SANITIZED false
#endif

STAND_IN(free);

/* ---- large tables ---- */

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

/* ---- smaller blocks ---- */

/* Four sizes for each power of two, up to 128 KiB. */
static struct shelf {
    void *first; /* Each block begins with the address of the next. */
    size_t bytes;
} shelves[SHELVES];

/* The largest of the sizes that is not above `bytes`, which is at least 16. */
static unsigned shelf_of(size_t bytes)
{
    unsigned shift = 61 - (unsigned)__builtin_clzll(bytes);
    return 4 * shift + (unsigned)(bytes >> shift) - 4;
}

static size_t size_of(unsigned shelf)
{
    return (size_t)(4 + shelf % 4) << shelf / 4;
}

STAND_IN(malloc);
void *__wrap_malloc(size_t bytes)
{
    unsigned i = shelf_of(bytes > BLOCK_MIN ? bytes - 1 : BLOCK_MIN) + 1;
    if (SANITIZED || i >= SHELVES)
        return __real_malloc(bytes);
    void **block = shelves[i].first;
    if (!block)
        return __real_malloc(size_of(i));
    shelves[i].first = *block;
    shelves[i].bytes -= size_of(i);
    return block;
}

/* False: there is no room for it. */
static bool shelve(void **block)
{
    unsigned i = SANITIZED || !block ? SHELVES : shelf_of(malloc_usable_size(block));
    if (i >= SHELVES || shelves[i].bytes >= SHELF_BYTES)
        return false;
    *block = shelves[i].first;
    shelves[i].first = block;
    shelves[i].bytes += size_of(i);
    return true;
}

void memory_release_spare(void)
{
    for (struct shelf *s = shelves; s < shelves + SHELVES; s++) {
        for (void **block; (block = s->first); __real_free(block))
            s->first = *block;
        s->bytes = 0;
    }
}

/* ---- the C library's functions ---- */

STAND_IN(calloc);
void *__wrap_calloc(size_t count, size_t size)
{
    size_t bytes;
    if (__builtin_mul_overflow(count, size, &bytes))
        return NULL;
    if (bytes >= LARGE_BYTES)
        return take_table((bytes + PAGE_BYTES - 1) / PAGE_BYTES * PAGE_BYTES);
    void *p = __wrap_malloc(bytes);
    return p ? memset(p, 0, bytes) : NULL;
}

STAND_IN(realloc);
void *__wrap_realloc(void *p, size_t bytes)
{
    ENSURE(!table_of(p));
    return __real_realloc(p, bytes);
}

void __wrap_free(void *p)
{
    struct table *t = table_of(p);
    if (t)
        t->is_used = false;
    else if (!shelve(p))
        __real_free(p);
}

/* ---- Bloom filters ---- */

/* They use only their first pages. That also gives a short run some false positives. */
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
