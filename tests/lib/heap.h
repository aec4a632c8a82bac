/* heap.h - how much memory a test has allocated. */
#ifndef TESTS_HEAP_H
#define TESTS_HEAP_H

#include <malloc.h>

/* Returns the bytes in use by the count of glibc's malloc, which is 0 where a sanitizer has replaced it. */
static inline size_t heap_bytes(void)
{
#if __GLIBC_MINOR__ >= 33
    struct mallinfo2 info = mallinfo2();
#else
    struct mallinfo info = mallinfo();
#endif
    return info.uordblks + info.hblkhd;
}

#endif
