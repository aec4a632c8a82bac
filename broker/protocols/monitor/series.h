/*
 * series.h - keeps the most important of any number of Prometheus series, and prints them. For inventory.c. Pure.
 *
 * Series come in rows: the figures of one topic, say, which have the same labels and stay or go together. When there
 * are too many, the row of the lowest rank goes; of equal ones the newcomer, so that two scrapes choose alike.
 */
#ifndef BROKER_SERIES_H
#define BROKER_SERIES_H

#include "common/runtime/metrics.h"

#define SERIES_TEXT_MAX_BYTES (12u * 1024 * 1024) /* rows are left out for this limit, too */

/* A family has one value in a row. A histogram has one for each bound (how many were at most that), count and sum. */
struct family {
    const char *name, *help;
    enum metric_kind kind;
    const uint32_t *bounds;
    uint32_t bound_count;
};

struct series;

/* `labels` is put on each series, and must outlive. */
struct series *series_new(uint32_t series_max, const char *labels);
void series_free(struct series *s);

/* A row. `families` is static and ends with a nameless one; `values` follow its order. Then the row's own labels. */
void series_offer(struct series *s, const struct family *families, uint64_t rank, const uint64_t *values,
                  const char *labels_fmt, ...) PRINTF_LIKE(5, 6);
/* Ask first if the labels take work. True: the row counts as left out, and must not be offered. */
bool series_turns_down(struct series *s, const struct family *families, uint64_t rank);
uint64_t series_left_out(const struct series *s);

/* Append the next piece of the text. True: there is more. Nothing may be offered after the first piece. */
bool series_print(struct series *s, struct bld *out);

#endif
