/*
 * fuzz_sql.c - arbitrary bytes as an SQL condition and, behind the first NUL, as properties. Required: the verdict is
 * the same step by step as all at once, and no message passes both a condition and its NOT.
 */
#include <stdio.h>

#include "common/base/mem.h"
#include "common/sql/sql.h"

/* What does not compile passes nothing. */
static enum sql_verdict judge(struct str text, struct str properties)
{
    struct sql *sql;
    struct err err;
    if (sql_compile(text, &sql, &err) != 0)
        return SQL_FAILS;
    struct sql_machine *m = sql_machine_new(sql);
    enum sql_verdict verdict;
    do
        verdict = sql_judge(m, properties, &(int64_t){1});
    while (verdict == SQL_UNFINISHED);
    ENSURE(sql_judge(m, properties, &(int64_t){INT64_MAX}) == verdict);
    free(m);
    sql_free(sql);
    return verdict;
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    static char negated[SQL_TEXT_MAX + 8];
    struct str all = {(const char *)input, len}, text = {all.p, strnlen(all.p, len)};
    struct str properties = STR("a\0015\2b\1-2.5e1\2c\1true\2d\1text");
    if (text.len < len) {
        ENSURE(judge(all, properties) == SQL_FAILS);
        size_t left = len - text.len - 1;
        properties = (struct str){all.p + text.len + 1, left < 1024 ? left : 1024}; /* more is only slower */
    }
    if (judge(text, properties) == SQL_PASSES) {
        snprintf(negated, sizeof negated, "NOT(%.*s)", (int)text.len, text.p);
        ENSURE(judge(str_of(negated), properties) == SQL_FAILS);
    }
    return 0;
}
