/*
 * sql_value.h - the values in a condition, and how two of them compare. For sql_*.c only.
 *
 * All properties are texts. A text takes the type of what it is compared with, by the rules of Java's Long.valueOf and
 * its siblings, as in RocketMQ (ComparisonExpression.java). Unlike there, any number can be compared with a whole one.
 */
#ifndef BROKER_FRONT_SQL_VALUE_H
#define BROKER_FRONT_SQL_VALUE_H

#include "common/base/bytes.h"

enum sql_type {
    SQL_NULL,  /* a property that is not there; as a truth value: unknown */
    SQL_ERROR, /* of a text that is no number: where RocketMQ throws an exception, this value is passed up */
    SQL_TEXT,
    SQL_BOOLEAN,
    SQL_LONG, /* From here on: numbers */
    SQL_DOUBLE
};

/* 16 bytes, so that it is passed in two registers. */
struct sql_value {
    enum sql_type type;
    uint32_t len; /* of `text` */
    union {
        const char *text; /* lent */
        int64_t whole;    /* SQL_BOOLEAN (0 or 1), SQL_LONG */
        double real;
    };
};

/* How one value stands to another. An operator is a set of these: >= is SQL_ABOVE | SQL_SAME. */
enum sql_order { SQL_BELOW = 1, SQL_SAME = 2, SQL_ABOVE = 4 };

static inline struct sql_value sql_boolean(bool fact)
{
    return (struct sql_value){SQL_BOOLEAN, .whole = fact};
}
static inline struct sql_value sql_text(struct str s)
{
    return (struct sql_value){SQL_TEXT, (uint32_t)s.len, .text = s.p};
}
static inline struct str sql_str(struct sql_value v)
{
    return (struct str){v.text, v.len};
}
static inline bool sql_is_number(struct sql_value v)
{
    return v.type >= SQL_LONG;
}

/* The text as a boolean or a number of this type, or SQL_ERROR. */
struct sql_value sql_convert(struct str text, enum sql_type type);
/* a = b. Gives a boolean, SQL_NULL or SQL_ERROR, as does the next one. */
struct sql_value sql_equal(struct sql_value a, struct sql_value b);
/* Does a stand to b in one of these orders? Neither is a boolean. */
struct sql_value sql_compare(struct sql_value a, unsigned orders, struct sql_value b);
/* An order of struct str, for qsort and bsearch. */
int sql_by_text(const void *a, const void *b);

#endif
