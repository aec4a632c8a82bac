/*
 * sql_compile.c - from the text of a condition to its steps, by recursive descent: one function for each rule of
 * RocketMQ's grammar (SelectorParser.jj).
 *
 *   disjunction = conjunction { OR conjunction }
 *   conjunction = equality { AND equality }
 *   equality    = comparison { ( = | <> ) comparison | IS [NOT] NULL }
 *   comparison  = unary { ( < | <= | > | >= ) unary | [NOT] predicate }
 *   predicate   = BETWEEN unary AND unary | IN ( string { , string } ) | ( CONTAINS | STARTSWITH | ENDSWITH ) string
 *   unary       = ( + | - | NOT ) unary | ( disjunction ) | name | constant
 *
 * The last step of an operand says what it is, so types are checked as soon as it was read. The first error stays, and
 * from then on the text seems to be at its end: all rules return without a check of their own.
 */
#include <math.h>

#include "common/base/mem.h"
#include "common/sql/sql_steps.h"
#include "common/sql/sql_token.h"

#define QUOTED_MAX 24 /* bytes of the condition in an error */

struct parser {
    struct sql *sql;
    const char *text, *last_line; /* with a NUL at the end */
    struct sql_token token;       /* the next one */
    uint32_t depth, height;       /* of unary(); of the stack after the steps so far */
    const char *problem, *problem_at;
};

/* ---- tokens in ---- */

static const char *here(const struct parser *p)
{
    return p->token.text.p;
}

static void fail(struct parser *p, const char *at, const char *problem)
{
    if (p->problem)
        return;
    p->problem = problem;
    p->problem_at = at;
    p->token = (struct sql_token){TOKEN_END, {p->text + p->sql->text_len, 0}};
}

static struct str take(struct parser *p)
{
    struct str text = p->token.text;
    p->token = sql_token_at(text.p + text.len, p->last_line);
    if (p->token.kind == TOKEN_UNCLOSED)
        fail(p, here(p), "a string or comment has no end");
    return text;
}

static bool take_if(struct parser *p, const char *word)
{
    if (!sql_token_is(p->token, word))
        return false;
    take(p);
    return true;
}

#define EXPECT(p, word) (take_if(p, word) ? (void)0 : fail(p, here(p), word " is expected"))

/* A copy that lives as long as the steps, with one quote for two. */
static struct str keep(struct parser *p, struct str text)
{
    char *copy = p->sql->texts + (text.p - p->text);
    size_t len = 0;
    for (size_t i = 0; i < text.len; i += text.p[i] == '\'' ? 2 : 1)
        copy[len++] = text.p[i];
    return (struct str){copy, len};
}

/* ---- steps out ---- */

static void emit(struct parser *p, struct sql_step step)
{
    struct sql *sql = p->sql;
    sql->steps = mem_grow(sql->steps, sql->step_count, &sql->step_cap, sizeof step);
    sql->steps[sql->step_count++] = step;
    p->height = p->height + 1 - sql_operands(step.op);
    if (p->height > sql->stack_max)
        sql->stack_max = p->height;
}

static void emit_op(struct parser *p, enum sql_op op)
{
    emit(p, (struct sql_step){.op = op});
}

static struct sql_step last_step(const struct parser *p)
{
    return p->sql->steps[p->sql->step_count - 1];
}

/* ---- types: of the operand that was just read, and began at `at` ---- */

static bool is_constant(struct sql_step s, enum sql_type type)
{
    return s.op == OP_CONSTANT && s.constant.type == type;
}

static void want_truth(struct parser *p, const char *at)
{
    struct sql_step s = last_step(p);
    if (s.op < OP_NOT && s.op != OP_PROPERTY && !is_constant(s, SQL_BOOLEAN) && !is_constant(s, SQL_NULL))
        fail(p, at, "a condition is expected");
}

static void want_number(struct parser *p, const char *at)
{
    struct sql_step s = last_step(p);
    if (s.op >= OP_NOT || (s.op == OP_CONSTANT && !sql_is_number(s.constant)))
        fail(p, at, "a number or a property is expected");
}

static void want_value(struct parser *p, const char *at)
{
    if (is_constant(last_step(p), SQL_NULL))
        fail(p, at, "NULL can only be compared by IS NULL");
}

/* Read an operand by `rule`, check its type, and return its last step. */
static struct sql_step operand(struct parser *p, void (*rule)(struct parser *),
                               void (*want)(struct parser *, const char *))
{
    const char *at = here(p);
    rule(p);
    want(p, at);
    return last_step(p);
}

/* ---- the rules ---- */

static void disjunction(struct parser *p);

static struct str string(struct parser *p)
{
    if (p->token.kind != TOKEN_STRING) {
        fail(p, here(p), "a string in single quotes is expected");
        return STR("");
    }
    struct str quoted = take(p);
    return keep(p, (struct str){quoted.p + 1, quoted.len - 2});
}

/* A whole number is the same with or without an L. */
static struct sql_value number(struct parser *p)
{
    enum sql_type type = p->token.kind == TOKEN_REAL ? SQL_DOUBLE : SQL_LONG;
    struct str text = take(p);
    text.len -= text.p[text.len - 1] == 'l' || text.p[text.len - 1] == 'L';
    struct sql_value v = sql_convert(text, type);
    if (v.type == SQL_ERROR || (v.type == SQL_DOUBLE && isinf(v.real)))
        fail(p, text.p, "the number is too large");
    return v;
}

static struct sql_value constant(struct parser *p)
{
    if (p->token.kind == TOKEN_STRING)
        return sql_text(string(p));
    if (p->token.kind == TOKEN_WHOLE || p->token.kind == TOKEN_REAL)
        return number(p);
    if (take_if(p, "TRUE"))
        return sql_boolean(true);
    if (take_if(p, "FALSE"))
        return sql_boolean(false);
    if (!take_if(p, "NULL"))
        fail(p, here(p), "a property or a value is expected");
    return (struct sql_value){.type = SQL_NULL};
}

static void unary(struct parser *p)
{
    if (p->depth++ > SQL_DEPTH_MAX)
        fail(p, here(p), "the condition is nested too deeply");
    if (take_if(p, "+")) {
        unary(p);
    } else if (take_if(p, "-")) {
        unary(p);
        emit_op(p, OP_MINUS);
    } else if (take_if(p, "NOT")) {
        operand(p, unary, want_truth);
        emit_op(p, OP_NOT);
    } else if (take_if(p, "(")) {
        disjunction(p);
        EXPECT(p, ")");
    } else if (p->token.kind == TOKEN_NAME) {
        emit(p, (struct sql_step){OP_PROPERTY, .text = keep(p, take(p))});
    } else {
        emit(p, (struct sql_step){OP_CONSTANT, .constant = constant(p)});
    }
    p->depth--;
}

static void between(struct parser *p, const char *left_at, bool negated)
{
    want_number(p, left_at);
    const char *at = here(p);
    struct sql_step low = operand(p, unary, want_number);
    EXPECT(p, "AND");
    struct sql_step high = operand(p, unary, want_number);
    emit_op(p, OP_BETWEEN);
    if (negated)
        emit_op(p, OP_NOT);
    else if (!p->problem && low.op == OP_CONSTANT && high.op == OP_CONSTANT &&
             sql_compare(low.constant, SQL_ABOVE, high.constant).whole)
        fail(p, at, "the lower bound is above the upper one");
}

static void in(struct parser *p, const char *left_at, bool negated)
{
    if (last_step(p).op != OP_PROPERTY)
        fail(p, left_at, "a property is expected before IN");
    struct sql *sql = p->sql;
    uint32_t first = sql->listed_count;
    EXPECT(p, "(");
    do {
        sql->listed = mem_grow(sql->listed, sql->listed_count, &sql->listed_cap, sizeof *sql->listed);
        sql->listed[sql->listed_count++] = string(p);
    } while (take_if(p, ","));
    EXPECT(p, ")");
    qsort(sql->listed + first, sql->listed_count - first, sizeof *sql->listed, sql_by_text);
    emit(p, (struct sql_step){OP_IN, .list = {first, sql->listed_count - first}});
    if (negated)
        emit_op(p, OP_NOT);
}

/* False: none follows. So with the next one. */
static bool predicate(struct parser *p, const char *left_at)
{
    bool negated = take_if(p, "NOT");
    if (take_if(p, "BETWEEN"))
        between(p, left_at, negated);
    else if (take_if(p, "IN"))
        in(p, left_at, negated);
    else if (take_if(p, "CONTAINS"))
        emit(p, (struct sql_step){OP_CONTAINS, negated, .text = string(p)});
    else if (take_if(p, "STARTSWITH"))
        emit(p, (struct sql_step){OP_STARTSWITH, negated, .text = string(p)});
    else if (take_if(p, "ENDSWITH"))
        emit(p, (struct sql_step){OP_ENDSWITH, negated, .text = string(p)});
    else if (negated)
        fail(p, here(p), "BETWEEN, IN, CONTAINS, STARTSWITH or ENDSWITH is expected");
    else
        return false;
    return true;
}

static bool ordering(struct parser *p, const char *left_at)
{
    unsigned orders = take_if(p, "<")    ? SQL_BELOW
                      : take_if(p, "<=") ? SQL_BELOW | SQL_SAME
                      : take_if(p, ">")  ? SQL_ABOVE
                      : take_if(p, ">=") ? SQL_ABOVE | SQL_SAME
                                         : 0;
    if (orders == 0)
        return false;
    want_number(p, left_at);
    operand(p, unary, want_number);
    emit(p, (struct sql_step){OP_COMPARE, .orders = orders});
    return true;
}

static void comparison(struct parser *p)
{
    const char *at = here(p);
    unary(p);
    while (ordering(p, at) || predicate(p, at))
        continue;
}

static void other_side(struct parser *p, const char *left_at)
{
    want_value(p, left_at);
    struct sql_step left = last_step(p), right = operand(p, comparison, want_value);
    if (is_constant(left, SQL_BOOLEAN) && right.op == OP_CONSTANT && !is_constant(right, SQL_BOOLEAN))
        fail(p, left_at, "TRUE and FALSE cannot be compared with a number or a string");
}

static void equality(struct parser *p)
{
    const char *at = here(p);
    comparison(p);
    for (;;) {
        bool negated = take_if(p, "<>");
        if (negated || take_if(p, "=")) {
            other_side(p, at);
        } else if (take_if(p, "IS")) {
            negated = take_if(p, "NOT");
            EXPECT(p, "NULL");
            emit(p, (struct sql_step){OP_CONSTANT, .constant = {.type = SQL_NULL}});
        } else {
            return;
        }
        emit_op(p, OP_EQUAL);
        if (negated)
            emit_op(p, OP_NOT);
    }
}

static void chain(struct parser *p, void (*rule)(struct parser *), const char *word, enum sql_op op)
{
    const char *at = here(p);
    rule(p);
    while (take_if(p, word)) {
        uint32_t left = p->sql->step_count - 1;
        want_truth(p, at);
        operand(p, rule, want_truth);
        p->sql->steps[left].left_of = p->sql->step_count;
        emit_op(p, op);
    }
}

static void conjunction(struct parser *p)
{
    chain(p, equality, "AND", OP_AND);
}

static void disjunction(struct parser *p)
{
    chain(p, conjunction, "OR", OP_OR);
}

/* RocketMQ stops at the first token that it cannot use, and filters by what it has read: `a = 1 ADN b = 2` ignores b.
 * Here nothing but a comment may follow. */
static void whole_text(struct parser *p)
{
    p->last_line = p->text + p->sql->text_len;
    while (p->last_line > p->text && p->last_line[-1] != '\n' && p->last_line[-1] != '\r')
        p->last_line--;
    if (strlen(p->text) < p->sql->text_len)
        fail(p, p->text + strlen(p->text), "a NUL is not allowed");
    take(p);
    operand(p, disjunction, want_truth);
    if (p->token.kind != TOKEN_END && strncmp(here(p), "--", 2) != 0)
        fail(p, here(p), "an operator or the end is expected");
}

/* ---- the door ---- */

static int explain(const struct parser *p, struct err *err)
{
    size_t at = (size_t)(p->problem_at - p->text), len = strnlen(p->problem_at, QUOTED_MAX);
    if (at == p->sql->text_len)
        return err_set(err, ERR_INVALID, "%s at the end", p->problem);
    while (len > 0 && (p->problem_at[len] & 0xC0) == 0x80) /* not within a character of UTF-8 */
        len--;
    return err_set(err, ERR_INVALID, "%s at byte %zu: %.*s", p->problem, at + 1, (int)len, p->problem_at);
}

int sql_compile(struct str text, struct sql **out, struct err *err)
{
    if (text.len > SQL_TEXT_MAX)
        return err_set(err, ERR_INVALID, "the condition has %zu bytes, %u are allowed", text.len,
                       SQL_TEXT_MAX);
    char *copy = mem_copy(text.p, text.len);
    struct parser p = {.sql = mem_new(1, sizeof *p.sql + text.len), .text = copy, .token.text.p = copy};
    p.sql->text_len = text.len;
    whole_text(&p);
    int rc = p.problem ? explain(&p, err) : 0;
    if (rc)
        sql_free(p.sql);
    else
        *out = p.sql;
    free(copy);
    return rc;
}

void sql_free(struct sql *sql)
{
    if (!sql)
        return;
    free(sql->steps);
    free(sql->listed);
    free(sql);
}

size_t sql_size(const struct sql *sql)
{
    return sizeof *sql + sql->text_len + sql->step_cap * sizeof *sql->steps +
           sql->listed_cap * sizeof *sql->listed;
}
