/* series.c - see series.h. The rows are a heap, with the one that goes next on top. */
#include "broker/protocols/monitor/series.h"

#include <inttypes.h>
#include <stdarg.h>
#include <stdio.h>

#include "common/base/mem.h"

#define KINDS_MAX       16u  /* of rows: lists of families */
#define OWN_LABELS_MAX  640u /* a topic, a group, and a few short ones */
#define LINE_REST_BYTES 96u  /* name, value and punctuation */
#define ROWS_AT_ONCE    64u

struct row {
    const struct family *families;
    uint64_t rank;
    uint32_t series, text_bytes;
    char *labels; /* behind the values */
    uint64_t values[];
};

struct series {
    const char *labels;
    uint64_t max, kept, left_out, text_bytes;
    struct row **rows;
    uint32_t row_count, row_cap;
    const struct family *kinds[KINDS_MAX + 1]; /* ends with NULL */
    /* Prometheus wants the lines of a family together, so printing goes through the rows once for each. */
    struct {
        uint32_t kind, family, value, row;
    } at;
};

static uint32_t series_in(const struct family *family)
{
    return family->kind == METRIC_HIST ? family->bound_count + 3 : 1;
}

static uint32_t values_in(const struct family *family)
{
    return family->kind == METRIC_HIST ? family->bound_count + 2 : 1;
}

/* ---- choosing ---- */

static void keep(struct series *s, struct row *row)
{
    s->rows = mem_grow(s->rows, s->row_count, &s->row_cap, sizeof *s->rows);
    uint32_t at = s->row_count++;
    for (; at > 0 && s->rows[(at - 1) / 2]->rank > row->rank; at = (at - 1) / 2)
        s->rows[at] = s->rows[(at - 1) / 2];
    s->rows[at] = row;
    s->kept += row->series;
    s->text_bytes += row->text_bytes;
}

static void drop_lowest(struct series *s)
{
    struct row *lowest = s->rows[0], *last = s->rows[--s->row_count];
    uint32_t at = 0;
    for (uint32_t child; (child = 2 * at + 1) < s->row_count; at = child) {
        child += child + 1 < s->row_count && s->rows[child + 1]->rank < s->rows[child]->rank;
        if (last->rank <= s->rows[child]->rank)
            break;
        s->rows[at] = s->rows[child];
    }
    s->rows[at] = last;
    s->kept -= lowest->series;
    s->left_out += lowest->series;
    s->text_bytes -= lowest->text_bytes;
    free(lowest);
}

static void note_kind(struct series *s, const struct family *families)
{
    uint32_t i = 0;
    while (s->kinds[i] && s->kinds[i] != families)
        i++;
    ENSURE(i < KINDS_MAX);
    s->kinds[i] = families;
}

bool series_turns_down(struct series *s, const struct family *families, uint64_t rank)
{
    uint32_t series = 0;
    for (const struct family *family = families; family->name; family++)
        series += series_in(family);
    bool too_low = s->kept + series > s->max && (s->row_count == 0 || rank <= s->rows[0]->rank);
    if (too_low)
        s->left_out += series;
    return too_low;
}

void series_offer(struct series *s, const struct family *families, uint64_t rank, const uint64_t *values,
                  const char *labels_fmt, ...)
{
    if (series_turns_down(s, families, rank))
        return;
    uint32_t series = 0, value_count = 0;
    for (const struct family *family = families; family->name; family++) {
        series += series_in(family);
        value_count += values_in(family);
    }
    char labels[OWN_LABELS_MAX];
    va_list args;
    va_start(args, labels_fmt);
    size_t len = (size_t)vsnprintf(labels, sizeof labels, labels_fmt, args);
    va_end(args);
    ENSURE(len < sizeof labels);

    struct row *row = mem_new(1, sizeof *row + value_count * sizeof *values + len + 1);
    row->families = families;
    row->rank = rank;
    row->series = series;
    row->text_bytes = series * (uint32_t)(strlen(s->labels) + len + LINE_REST_BYTES);
    row->labels = memcpy(row->values + value_count, labels, len);
    memcpy(row->values, values, value_count * sizeof *values);
    note_kind(s, families);
    keep(s, row);
    while (s->kept > s->max || s->text_bytes > SERIES_TEXT_MAX_BYTES)
        drop_lowest(s);
}

uint64_t series_left_out(const struct series *s)
{
    return s->left_out;
}

/* ---- printing ---- */

static void print_row(const struct series *s, const struct family *family, const struct row *row,
                      struct bld *out)
{
    const uint64_t *value = &row->values[s->at.value];
    const char *name = family->name, *own = row->labels;
    if (family->kind != METRIC_HIST) {
        metrics_value(out, name, s->labels, own, *value);
        return;
    }
    /* "1024.0" as RocketMQ writes it: Prometheus 2 compares the bound as text. */
    for (uint32_t i = 0; i < family->bound_count; i++)
        bld_fmt(out, "%s_bucket{%s,%s,le=\"%u.0\"} %" PRIu64 "\n", name, s->labels, own, family->bounds[i],
                *value++);
    bld_fmt(out, "%s_bucket{%s,%s,le=\"+Inf\"} %" PRIu64 "\n", name, s->labels, own, value[0]);
    bld_fmt(out, "%s_count{%s,%s} %" PRIu64 "\n", name, s->labels, own, value[0]);
    bld_fmt(out, "%s_sum{%s,%s} %" PRIu64 "\n", name, s->labels, own, value[1]);
}

bool series_print(struct series *s, struct bld *out)
{
    const struct family *families = s->kinds[s->at.kind];
    if (!families)
        return false;
    const struct family *family = &families[s->at.family];
    if (s->at.row == 0)
        metrics_family(out, family->name, family->help, family->kind);
    for (uint32_t i = 0; i < ROWS_AT_ONCE && s->at.row < s->row_count; i++, s->at.row++)
        if (s->rows[s->at.row]->families == families)
            print_row(s, family, s->rows[s->at.row], out);
    if (s->at.row < s->row_count)
        return true;
    s->at.row = 0;
    s->at.value += values_in(family);
    if (!families[++s->at.family].name) {
        s->at.kind++;
        s->at.family = s->at.value = 0;
    }
    return true;
}

/* ---- life ---- */

struct series *series_new(uint32_t series_max, const char *labels)
{
    struct series *s = mem_new(1, sizeof *s);
    s->labels = labels;
    s->max = series_max;
    return s;
}

void series_free(struct series *s)
{
    for (uint32_t i = 0; i < s->row_count; i++)
        free(s->rows[i]);
    free(s->rows);
    free(s);
}
