/*
 * sql_steps.h - a compiled condition: what sql_compile.c writes and sql_run.c reads.
 *
 * The steps are in postfix order. Each takes its operands from the stack and leaves one value there:
 *
 *     a > 5 OR b IS NULL        PROPERTY a, CONSTANT 5, COMPARE above, PROPERTY b, CONSTANT null, EQUAL, OR
 *
 * The only jumps go forward: when a is above 5, the machine goes on behind the OR.
 */
#ifndef BROKER_FRONT_SQL_STEPS_H
#define BROKER_FRONT_SQL_STEPS_H

#include "common/sql/sql.h"
#include "common/sql/sql_value.h"

enum sql_op {
    /* no operand */
    OP_CONSTANT,
    OP_PROPERTY,
    /* one */
    OP_MINUS,
    OP_NOT, /* from here on they give truth values */
    OP_IN,
    OP_CONTAINS,
    OP_STARTSWITH,
    OP_ENDSWITH,
    /* two */
    OP_AND,
    OP_OR,
    OP_EQUAL,
    OP_COMPARE,
    /* three */
    OP_BETWEEN
};

static inline uint32_t sql_operands(enum sql_op op)
{
    return op >= OP_BETWEEN ? 3 : op >= OP_AND ? 2 : op >= OP_MINUS ? 1 : 0;
}

struct sql_step {
    enum sql_op op;
    /* NOT CONTAINS and its siblings. OP_NOT would not do: with and without NOT they are false for NULL. */
    bool negated;
    /* If this step ends the left side of an AND or OR: the index of that operator's step. Else 0. */
    uint32_t left_of;
    union {
        struct sql_value constant;
        struct str text; /* the property's name; what CONTAINS and its siblings look for */
        unsigned orders; /* OP_COMPARE: a set of enum sql_order */
        struct {
            uint32_t first, count; /* OP_IN: its part of `listed`, which is sorted by sql_by_text */
        } list;
    };
};

struct sql {
    struct sql_step *steps;
    struct str *listed;
    uint32_t step_count, step_cap, listed_count, listed_cap;
    uint32_t stack_max; /* values */
    size_t text_len;
    char texts[]; /* names and strings, each at the place that it has in the condition */
};

#endif
