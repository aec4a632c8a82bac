/* sized.h - hands a public struct to a program that may have been compiled with a shorter or a longer one. */
#ifndef CLIENT_SIZED_H
#define CLIENT_SIZED_H

#include <string.h>

/* Writes exactly out_size bytes: as much of the value as fits, and zeros behind it. */
static inline void sized_copy(void *out, size_t out_size, const void *value, size_t value_size)
{
    size_t common = out_size < value_size ? out_size : value_size;
    memcpy(out, value, common);
    memset((char *)out + common, 0, out_size - common);
}

#endif
