/* base64.h - bytes as text with the letters A-Z a-z 0-9 - _ (RFC 4648, section 5), without padding. Any thread. */
#ifndef COMMON_BASE64_H
#define COMMON_BASE64_H

#include "common/base/bytes.h"

#define BASE64_CHARS(len) (((len) * 4 + 2) / 3)

/* The standard alphabet with padding (RFC 4648, section 4), as `base64 -d` wants it. Free the result. */
char *base64_standard(const void *data, size_t len);
/* BASE64_CHARS(len) characters and a NUL to `out`. */
void base64_write(const void *data, size_t len, char *out);
/* Padding is allowed. Returns the number of bytes, at most `size`; -1: not this alphabet, or too long. */
int64_t base64_read(struct str text, void *out, size_t size);

#endif
