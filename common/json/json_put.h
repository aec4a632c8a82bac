/* json_put.h - writes a member of a JSON object, key and value, in one call. */
#ifndef COMMON_JSON_PUT_H
#define COMMON_JSON_PUT_H

#include <inttypes.h>
#include <stdio.h>

#include "common/json/json.h"

static inline void jw_put_cstr(struct jw *w, const char *key, const char *value)
{
    jw_key(w, key);
    jw_cstr(w, value);
}

static inline void jw_put_str(struct jw *w, const char *key, struct str value)
{
    jw_key(w, key);
    jw_str(w, value);
}

static inline void jw_put_i64(struct jw *w, const char *key, int64_t value)
{
    jw_key(w, key);
    jw_i64(w, value);
}

/* As Java's long: what is above INT64_MAX comes out negative. */
static inline void jw_put_u64(struct jw *w, const char *key, uint64_t value)
{
    jw_key(w, key);
    jw_i64(w, (int64_t)value);
}

/* Writes the number in quotes, because RocketMQ's tables of keys and values hold only strings. */
static inline void jw_put_u64_text(struct jw *w, const char *key, uint64_t value)
{
    char text[24];
    snprintf(text, sizeof text, "%" PRIu64, value);
    jw_put_cstr(w, key, text);
}

static inline void jw_put_bool(struct jw *w, const char *key, bool value)
{
    jw_key(w, key);
    jw_bool(w, value);
}

/* Begins a member that is an object. */
static inline void jw_put_object(struct jw *w, const char *key)
{
    jw_key(w, key);
    jw_object(w);
}

/* Begins a member that is an array. */
static inline void jw_put_array(struct jw *w, const char *key)
{
    jw_key(w, key);
    jw_array(w);
}

#endif
