/* sql_value.c - see sql_value.h. */
#include "common/sql/sql_value.h"

#include <ctype.h>
#include <math.h>
#include <strings.h>

#include "common/base/mem.h"

static const struct sql_value error = {.type = SQL_ERROR};

/* ---- texts as numbers ---- */

/* Cut a sign off. True: it was a minus. */
static bool take_sign(struct str *s)
{
    if (s->len == 0 || (s->p[0] != '+' && s->p[0] != '-'))
        return false;
    s->len--;
    return *s->p++ == '-';
}

/* "7", "+7", "-007"; not " 7" or "7.0". */
static struct sql_value to_whole(struct str s)
{
    bool negative = take_sign(&s);
    uint64_t n = 0, max = (uint64_t)INT64_MAX + negative;
    for (size_t i = 0; i < s.len; i++) {
        unsigned digit = (unsigned)(s.p[i] - '0');
        if (digit > 9 || n > (max - digit) / 10)
            return error;
        n = n * 10 + digit;
    }
    return s.len > 0 ? (struct sql_value){SQL_LONG, .whole = (int64_t)(negative ? -n : n)} : error;
}

/* strtod takes more than Java does: "inf", "0x1F" without an exponent, a second sign. */
static bool read_real(struct str s, double *out)
{
    if (s.len > 0 && memchr("fFdD", s.p[s.len - 1], 4))
        s.len--;
    char *text = mem_copy(s.p, s.len), *end;
    *out = strtod(text, &end);
    bool good = end == text + s.len && (isdigit((unsigned char)*text) || *text == '.') &&
                (strncasecmp(text, "0x", 2) != 0 || strpbrk(text, "pP"));
    free(text);
    return good;
}

/* "7", " -.5e3 ", "2.5f", "0x1p4", "NaN", "Infinity". */
static struct sql_value to_real(struct str s)
{
    s = str_trim(s);
    bool negative = take_sign(&s);
    double real;
    if (str_is(s, "NaN"))
        real = NAN;
    else if (str_is(s, "Infinity"))
        real = INFINITY;
    else if (!read_real(s, &real))
        return error;
    return (struct sql_value){SQL_DOUBLE, .real = negative ? -real : real};
}

struct sql_value sql_convert(struct str text, enum sql_type type)
{
    if (type == SQL_BOOLEAN)
        return sql_boolean(text.len == 4 && strncasecmp(text.p, "true", 4) == 0);
    return type == SQL_DOUBLE ? to_real(text) : to_whole(text);
}

/* Reads a text that is compared with a number of this type. A whole number is not rounded to a double if it need not
 * be, and has neither a NaN nor a negative zero to compare with. */
static struct sql_value to_number(struct str text, enum sql_type type)
{
    struct sql_value v = sql_convert(text, type);
    if (v.type != SQL_ERROR || type == SQL_DOUBLE)
        return v;
    v = to_real(text);
    if (v.type == SQL_ERROR || isnan(v.real))
        return error;
    return v.real == 0 ? (struct sql_value){SQL_LONG, .whole = 0} : v;
}

/* ---- comparing ---- */

/* Java puts all doubles into one order: -0.0 is below 0.0, and NaN above everything else. */
static int64_t rank_as_double(struct sql_value v)
{
    double real = v.type == SQL_DOUBLE ? v.real : (double)v.whole;
    int64_t bits;
    memcpy(&bits, &real, sizeof bits);
    return isnan(real) ? INT64_MAX : bits < 0 ? bits ^ INT64_MAX : bits;
}

static enum sql_order order_of(struct sql_value a, struct sql_value b)
{
    bool real = a.type == SQL_DOUBLE || b.type == SQL_DOUBLE;
    int64_t x = real ? rank_as_double(a) : a.whole, y = real ? rank_as_double(b) : b.whole;
    return x < y ? SQL_BELOW : x > y ? SQL_ABOVE : SQL_SAME;
}

struct sql_value sql_compare(struct sql_value a, unsigned orders, struct sql_value b)
{
    if (a.type == SQL_NULL || a.type == SQL_ERROR)
        return a;
    if (b.type == SQL_NULL || b.type == SQL_ERROR)
        return b;
    enum sql_type type = a.type != SQL_TEXT ? a.type : b.type != SQL_TEXT ? b.type : SQL_DOUBLE;
    if (a.type == SQL_TEXT)
        a = to_number(sql_str(a), type);
    if (b.type == SQL_TEXT)
        b = to_number(sql_str(b), type);
    return a.type == SQL_ERROR || b.type == SQL_ERROR ? error : sql_boolean(order_of(a, b) & orders);
}

/* RocketMQ's = is not symmetric. Without the property x, `x = 1` is unknown and `1 = x` is false. With it, `x = TRUE`
 * converts x and `TRUE = x` is an error. */
struct sql_value sql_equal(struct sql_value a, struct sql_value b)
{
    if (a.type == SQL_ERROR || b.type == SQL_ERROR || (a.type == SQL_BOOLEAN && b.type == SQL_TEXT))
        return error;
    if (b.type == SQL_NULL)
        return sql_boolean(a.type == SQL_NULL);
    if (a.type == SQL_NULL)
        return a;
    if (a.type == SQL_TEXT && b.type == SQL_TEXT)
        return sql_boolean(str_eq(sql_str(a), sql_str(b)));
    if (a.type != SQL_BOOLEAN && b.type != SQL_BOOLEAN)
        return sql_compare(a, SQL_SAME, b);
    if (a.type == SQL_TEXT)
        a = sql_convert(sql_str(a), SQL_BOOLEAN);
    return sql_boolean(a.type == b.type && a.whole == b.whole);
}

int sql_by_text(const void *a, const void *b)
{
    const struct str *x = a, *y = b;
    return x->len != y->len ? (x->len > y->len) - (x->len < y->len) : memcmp(x->p, y->p, x->len);
}
