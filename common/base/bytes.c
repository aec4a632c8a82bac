/*
 * bytes.c - texts and numbers; the cursors of bytes.h are inline.
 */
#include "common/base/bytes.h"

bool str_starts(struct str s, const char *prefix)
{
    size_t len = strlen(prefix);
    return s.len >= len && (len == 0 || memcmp(s.p, prefix, len) == 0);
}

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
    size_t i = 0;
    bool negative = s.len > 0 && s.p[0] == '-';
    if (negative)
        i++;
    if (i == s.len)
        return false;
    /* Gathered below zero, because there are more negative numbers than positive ones. */
    int64_t v = 0;
    for (; i < s.len; i++) {
        unsigned digit = (unsigned)(unsigned char)s.p[i] - '0';
        if (digit > 9 || __builtin_mul_overflow(v, 10, &v) || __builtin_sub_overflow(v, (int64_t)digit, &v))
            return false;
    }
    if (!negative && v == INT64_MIN)
        return false;
    *out = negative ? v : -v;
    return true;
}

size_t i64_text(int64_t v, char dst[I64_TEXT_MAX])
{
    char digits[I64_TEXT_MAX], *p = digits + sizeof digits;
    uint64_t left = v < 0 ? 0 - (uint64_t)v : (uint64_t)v;
    do {
        *--p = (char)('0' + left % 10);
        left /= 10;
    } while (left > 0);
    if (v < 0)
        *--p = '-';
    size_t len = (size_t)(digits + sizeof digits - p);
    memcpy(dst, p, len);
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
