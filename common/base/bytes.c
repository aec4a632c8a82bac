/*
 * bytes.c - texts and numbers; the cursors of bytes.h are inline.
 */
#include "common/base/bytes.h"

#define I64_DIGITS_MAX 19u

struct str str_trim(struct str s)
{
    while (s.len > 0 && (unsigned char)s.p[0] <= ' ')
        s = (struct str){s.p + 1, s.len - 1};
    while (s.len > 0 && (unsigned char)s.p[s.len - 1] <= ' ')
        s.len--;
    return s;
}

bool str_to_i64(struct str s, int64_t *out)
{
    bool negative = s.len > 0 && s.p[0] == '-';
    const char *p = negative ? s.p + 1 : s.p;
    size_t digits = s.len - negative;
    for (; digits > I64_DIGITS_MAX && *p == '0'; digits--)
        p++;
    if (digits == 0 || digits > I64_DIGITS_MAX)
        return false;
    uint64_t v = 0; /* It holds any number of that length. */
    for (size_t i = 0; i < digits; i++) {
        unsigned digit = (unsigned)(unsigned char)p[i] - '0';
        if (digit > 9)
            return false;
        v = v * 10 + digit;
    }
    if (v > (uint64_t)INT64_MAX + negative)
        return false;
    *out = (int64_t)(negative ? 0 - v : v);
    return true;
}

size_t i64_text(int64_t v, char dst[I64_TEXT_MAX])
{
    uint64_t left = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
    size_t len = 1 + (v < 0);
    for (uint64_t bound = 10; left >= bound; bound *= 10) /* 10^19 fits, and ends the loop. */
        len++;
    dst[0] = '-';
    char *p = dst + len;
    do {
        *--p = (char)('0' + left % 10);
        left /= 10;
    } while (left > 0);
    return len;
}

bool str_copy(struct str s, char *dst, size_t dst_size)
{
    if (dst_size == 0)
        return false;
    dst[0] = 0;
    if (s.len >= dst_size || (s.len > 0 && memchr(s.p, 0, s.len)))
        return false;
    if (s.len > 0)
        memcpy(dst, s.p, s.len);
    dst[s.len] = 0;
    return true;
}
