/*
 * sql.h - conditions on the properties of a message, in RocketMQ's part of SQL92 (docs/clients/filters.md):
 *
 *     region IN ('eu', 'us') AND (amount BETWEEN 10 AND 500 OR vip = TRUE)
 *
 * sql_compile.c turns the text into steps for a stack machine, and sql_run.c is that machine. A step looks at the
 * properties once at most, and the machine can stop after any step. So the longest condition on the longest properties,
 * which takes about a second, does not hold up the loop.
 *
 * Pure functions; any thread.
 */
#ifndef BROKER_FRONT_SQL_H
#define BROKER_FRONT_SQL_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define SQL_TEXT_MAX  32768u /* bytes */
#define SQL_DEPTH_MAX 128u   /* parentheses, NOTs and signs around one operand */

struct sql;

/* `text` may be any bytes, and is copied. ERR_INVALID: `err` says what is wrong, and at which byte. */
int sql_compile(struct str text, struct sql **out, struct err *err) MUSTCHECK;
void sql_free(struct sql *sql);         /* NULL is allowed */
size_t sql_size(const struct sql *sql); /* its memory in bytes */

enum sql_verdict {
    SQL_PASSES,    /* the condition is true */
    SQL_FAILS,     /* false or unknown */
    SQL_MISMATCH,  /* a property is not what it is compared with: "many" in `amount > 5` */
    SQL_UNFINISHED /* the budget is spent: call again with the same properties */
};

/* A machine for one condition, which is lent to it. It judges one message after the other. Given back with free(). */
struct sql_machine *sql_machine_new(const struct sql *sql);
/* Take steps while *budget is above 0. Each lowers it by about the number of bytes that it may look at. */
enum sql_verdict sql_judge(struct sql_machine *m, struct str properties, int64_t *budget);

#endif
