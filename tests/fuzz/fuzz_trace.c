/* fuzz_trace.c - arbitrary bytes as the body of a trace message. Required: reading always moves on, and a record that
 * was read stays the same when it is written and read again. Each line is also a report for reconciliation, and
 * the audit of these must come to a verdict. */
#include <stdlib.h>

#include "admin/stats/verdict.h"
#include "client/telemetry/trace_record.h"
#include "common/base/cut.h"

static struct buf *written(const struct trace_record *r)
{
    struct bld out = bld_of(1u << 24);
    trace_record_write(&out, r);
    return bld_take(&out);
}

static void check_round_trip(const struct trace_record *r)
{
    struct buf *first = written(r);
    struct str left = {(const char *)first->data, first->len};
    struct trace_record again;
    ENSURE(trace_record_read(&left, &again) == 0 && left.len == 0);
    struct buf *second = written(&again);
    ENSURE(first->len == second->len && memcmp(first->data, second->data, first->len) == 0);
    ENSURE(trace_record_is_about(r, STR("ID")) == trace_record_is_about(&again, STR("ID")));
    buf_unref(first);
    buf_unref(second);
}

static void audit(struct str lines)
{
    struct books b = {.first_minute = 1, .minutes = 3, .now_ms = 10 * TALLY_MINUTE_MS};
    while (lines.len > 0)
        books_add_report(&b, &(struct stored){.body = str_cut(&lines, '\n'), .born_ms = TALLY_MINUTE_MS});
    books_sort(&b);
    struct verdict v = {0};
    verdict_find(&v, &b);
    for (uint32_t i = 0; i < v.count; i++)
        ENSURE(v.findings[i].count >= 0 && v.findings[i].kind->weight <= v.weight);
    free(v.findings);
    books_release(&b);
}

int LLVMFuzzerTestOneInput(const uint8_t *input, size_t len)
{
    audit((struct str){(const char *)input, len});
    for (struct str left = {(const char *)input, len}; left.len > 0;) {
        size_t before = left.len;
        struct trace_record r;
        if (trace_record_read(&left, &r) == 0)
            check_round_trip(&r);
        ENSURE(left.len < before);
    }
    return 0;
}
