/* put.h - JSON values that are null when they are not known. With `key` NULL only the value is written. */
#ifndef CONSOLE_MIRROR_PUT_H
#define CONSOLE_MIRROR_PUT_H

#include <ctype.h>

#include "admin/figure.h"
#include "common/json/json_put.h"

/* True: the value is still to be written. */
static inline bool put_unless_null(struct jw *w, const char *key, bool known)
{
    if (key)
        jw_key(w, key);
    if (!known)
        jw_raw(w, STR("null"));
    return known;
}

static inline void put_text(struct jw *w, const char *key, const char *text)
{
    if (put_unless_null(w, key, text && *text))
        jw_cstr(w, text);
}

static inline void put_whole(struct jw *w, const char *key, double figure)
{
    if (put_unless_null(w, key, is_known(figure)))
        jw_i64(w, (int64_t)figure);
}

/* With three decimals. */
static inline void put_fraction(struct jw *w, const char *key, double figure)
{
    if (put_unless_null(w, key, is_known(figure)))
        jw_double(w, (double)(int64_t)(figure * 1000 + 0.5) / 1000);
}

static inline void put_truth(struct jw *w, const char *key, double figure)
{
    if (put_unless_null(w, key, is_known(figure)))
        jw_bool(w, figure != 0);
}

/* For a part of a URL. */
static inline void put_percent_encoded(struct bld *out, struct str text)
{
    for (size_t i = 0; i < text.len; i++) {
        unsigned char c = (unsigned char)text.p[i];
        bld_fmt(out, isalnum(c) || c == '-' || c == '_' ? "%c" : "%%%02X", c);
    }
}

#endif
