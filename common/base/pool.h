/*
 * pool.h - keeps freed records of one size for the next use. The C library's own cache holds seven of a size, and
 * requests come and go by the thousand. One thread only.
 */
#ifndef COMMON_BASE_POOL_H
#define COMMON_BASE_POOL_H

#include "common/base/mem.h"

/* AddressSanitizer must see every free. GCC and clang announce it in different ways. */
#if defined(__has_feature)
#if __has_feature(address_sanitizer)
#define POOL_SPARE_MAX_BYTES 0u
#endif
#elif defined(__SANITIZE_ADDRESS__)
#define POOL_SPARE_MAX_BYTES 0u
#endif
#ifndef POOL_SPARE_MAX_BYTES
#define POOL_SPARE_MAX_BYTES (2u << 20)
#endif

/* All zeros is an empty pool. */
struct pool {
    struct pool_spare {
        struct pool_spare *next;
    } *spare;
    size_t spare_bytes;
};

/* Returns uninitialized memory. `size` is the same in every call, and at least that of a pointer. */
static inline void *pool_take(struct pool *pool, size_t size)
{
    struct pool_spare *record = pool->spare;
    if (!record)
        return mem_resize(NULL, 1, size);
    pool->spare = record->next;
    pool->spare_bytes -= size;
    return record;
}

/* `memory` has at least `size` bytes. */
static inline void pool_give(struct pool *pool, void *memory, size_t size)
{
    struct pool_spare *record = memory;
    if (pool->spare_bytes + size > POOL_SPARE_MAX_BYTES) {
        free(record);
        return;
    }
    record->next = pool->spare;
    pool->spare = record;
    pool->spare_bytes += size;
}

static inline void pool_release(struct pool *pool)
{
    while (pool->spare)
        free(pool_take(pool, 0));
    pool->spare_bytes = 0;
}

#endif
