/*
 * history.h - curves by name, in a fixed budget of memory. Each has a ring of fine points (an hour, at the default step
 * of 10 s) and one of their means (a day). When there is no room for all, the lightest make room for much heavier ones.
 * Pure.
 */
#ifndef CONSOLE_MIRROR_HISTORY_H
#define CONSOLE_MIRROR_HISTORY_H

#include "admin/figure.h"

#define FINE_POINTS     366u
#define COARSE_POINTS   1442u
#define FINE_IN_COARSE  6u
#define POINTS_KEPT     (COARSE_POINTS * FINE_IN_COARSE)
#define SERIES_NAME_MAX 1024u /* bytes with the NUL */

/* Begins zeroed but for the first two. Point n is of the times from n * step_ms on. */
struct history {
    uint64_t step_ms, max_bytes;
    uint64_t bytes;
    uint64_t point; /* of the round under way, or of the last one */
    /* private */
    struct series *table;
    double least_weight, refused_weight;
};

/* A round notes the present value of all curves. False: the point for this time has been made already. */
bool history_begin_round(struct history *h, uint64_t now_ms);
/* `weight`: how much the curve deserves its room; with 0 it is continued, but not begun. False: it is not kept. */
bool history_note(struct history *h, const char *name, double value, double weight);
void history_end_round(struct history *h);
void history_release(struct history *h);

/* NULL: not kept. Lent until the next round. */
const struct series *history_find(const struct history *h, struct str name);
/* The mean of what is known of `count` points; `s` may be NULL. */
double series_mean(const struct series *s, uint64_t first, uint64_t count);

#endif
