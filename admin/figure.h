/*
 * figure.h - numbers that may be unknown. They are doubles, which hold every offset and time exactly, and UNKNOWN stays
 * unknown through any arithmetic. Every comparison with it is false. No broker can make them overflow.
 */
#ifndef CLIENT_ADMIN_FIGURE_H
#define CLIENT_ADMIN_FIGURE_H

#include <math.h>

#include "common/json/json.h"

#define UNKNOWN    ((double)NAN)
#define FIGURE_MAX 9e15 /* below 2^53 */

static inline bool is_known(double figure)
{
    return figure > -FIGURE_MAX && figure < FIGURE_MAX;
}

static inline double figure_if(bool known, uint64_t value)
{
    return known ? (double)value : UNKNOWN;
}

/* Of a time that is 0 for "none". */
static inline double figure_time(uint64_t ms)
{
    return figure_if(ms > 0, ms);
}

/* Of a count that is negative for "unknown". */
static inline double figure_count(int64_t count)
{
    return figure_if(count >= 0, (uint64_t)count);
}

static inline double figure_or_zero(double figure)
{
    return is_known(figure) ? figure : 0;
}

static inline double figure_in(const struct json *object, const char *key)
{
    return figure_count(json_get_i64(object, key, -1));
}

/* These three go by what is known: the result is unknown only if both are. */
static inline double figure_sum(double a, double b)
{
    return !is_known(a) ? b : !is_known(b) ? a : a + b;
}

static inline double figure_max(double a, double b)
{
    return !is_known(a) || b > a ? b : a;
}

static inline double figure_min(double a, double b)
{
    return !is_known(a) || b < a ? b : a;
}

#endif
