/* cut.h - takes a text with separators apart, without a copy. Pure; any thread. */
#ifndef COMMON_CUT_H
#define COMMON_CUT_H

#include "common/base/bytes.h"

/* What stands before the first separator, or all. *left goes on behind the separator, or becomes empty. */
static inline struct str str_cut(struct str *left, char separator)
{
    const char *at = left->len > 0 ? memchr(left->p, separator, left->len) : NULL;
    struct str part = {left->p, at ? (size_t)(at - left->p) : left->len};
    *left = at ? (struct str){at + 1, left->len - part.len - 1} : STR("");
    return part;
}

#endif
