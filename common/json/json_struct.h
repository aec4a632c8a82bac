/*
 * json_struct.h - declares the fields of a struct and reads them from JSON, both from one list of rows.
 *
 * A row is FIELD(type, name, object, key). The reader has the variables `out` and `object`, which may be NULL.
 * What is absent or has another type becomes false, empty, -1 (int64_t) or NAN (double). Texts and nodes are lent.
 */
#ifndef COMMON_JSON_STRUCT_H
#define COMMON_JSON_STRUCT_H

#include <math.h>

#include "common/json/json.h"

#define JSON_COUNT_MAX \
    (INT64_C(1) << 60) /* Greater and negative numbers count as absent, so that sums cannot overflow. */

typedef char json_name[64]; /* A longer text counts as absent. */

static inline void json_take_bool(bool *out, const struct json *node)
{
    *out = json_bool(node, false);
}

static inline void json_take_count(int64_t *out, const struct json *node)
{
    int64_t count = json_i64(node, -1);
    *out = count >= 0 && count <= JSON_COUNT_MAX ? count : -1;
}

static inline void json_take_double(double *out, const struct json *node)
{
    *out = json_double(node, NAN);
}

static inline void json_take_str(struct str *out, const struct json *node)
{
    *out = json_str(node);
}

static inline void json_take_name(json_name *out, const struct json *node)
{
    str_copy(json_str(node), *out, sizeof *out);
}

static inline void json_take_node(const struct json **out, const struct json *node)
{
    *out = node;
}

#define JSON_DECLARE(type, name, object, key) type name;
#define JSON_READ(type, name, object, key) \
    _Generic(&out->name,                   \
        bool *: json_take_bool,            \
        int64_t *: json_take_count,        \
        double *: json_take_double,        \
        struct str *: json_take_str,       \
        json_name *: json_take_name,       \
        const struct json **: json_take_node)(&out->name, json_get(object, key));

#endif
