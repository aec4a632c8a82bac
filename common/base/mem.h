/*
 * mem.h - memory that is always there. Running out of it stops the process with a message: a broker that can no
 * longer remember what it was asked must not go on guessing. Every list has a named limit of its own; these
 * functions are not that limit.
 *
 * Any thread. What they return is given back with free().
 */
#ifndef COMMON_MEM_H
#define COMMON_MEM_H

#include <stddef.h>
#include <stdint.h>
#include <stdlib.h>
#include <string.h>

#include "common/base/ensure.h"

/* `count` zeroed items of `size` bytes; not NULL, also for none. */
static inline void *mem_new(size_t count, size_t size)
{
    void *p = calloc(count ? count : 1, size ? size : 1);
    if (!p)
        fatal("out of memory: %zu times %zu bytes", count, size);
    return p;
}

/* Give an array `count` items; those that are new are not zeroed. `old` may be NULL and is gone afterwards. */
static inline void *mem_resize(void *old, size_t count, size_t size)
{
    if (count > 0 && size > SIZE_MAX / count)
        fatal("out of memory: %zu times %zu bytes", count, size);
    void *p = realloc(old, count && size ? count * size : 1);
    if (!p)
        fatal("out of memory: %zu times %zu bytes", count, size);
    return p;
}

/* The one exception, for reading a user's file, where an error can name the cause: NULL if there is no memory. */
static inline void *mem_try(size_t bytes)
{
    return malloc(bytes);
}

/* A copy of `len` bytes with a NUL behind it, so that a copied text can be printed.
 * `data` may be NULL when len is 0. */
static inline void *mem_copy(const void *data, size_t len)
{
    ENSURE(len < SIZE_MAX);
    char *p = mem_resize(NULL, len + 1, 1);
    if (len > 0)
        memcpy(p, data, len);
    p[len] = 0;
    return p;
}

/* An array in which there is room for one item behind the first `count`. `*cap` items fit into `items` now; it
 * doubles when they are used up:
 *
 *     list = mem_grow(list, count, &cap, sizeof *list);
 *     list[count++] = item;
 */
static inline void *mem_grow(void *items, uint32_t count, uint32_t *cap, size_t size)
{
    if (count < *cap)
        return items;
    ENSURE(*cap <= UINT32_MAX / 2);
    *cap = *cap ? *cap * 2 : 8;
    return mem_resize(items, *cap, size);
}

#endif
