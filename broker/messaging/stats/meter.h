/*
 * meter.h - how much has happened in the last minute, hour and day. Unlike rate.h it needs no timer, so there can be
 * one for each topic. Pure.
 *
 * Each span is kept in METER_STEPS steps and the one that is running. The oldest step lies partly outside the span and
 * counts in proportion: sums are exact for a steady flow, and while nothing is nearly as old as the span.
 */
#ifndef BROKER_FRONT_METER_H
#define BROKER_FRONT_METER_H

#include <stdint.h>

#define METER_STEPS  6u
#define METER_DAY_MS 86400000u

enum meter_span { METER_MINUTE, METER_HOUR, METER_DAY, METER_SPANS };

struct amount {
    uint64_t messages, bytes;
    uint64_t times; /* how many sends or pulls brought them */
};

/* Begin with zeroed memory and born_ms. Times are monotonic. */
struct meter {
    struct amount steps[METER_SPANS][METER_STEPS + 1]; /* rings */
    uint64_t born_ms, added_ms;
    /* This belongs to the steps of added_ms, and is kept here so that adding touches no ring. */
    struct amount newest;
};

struct reading {
    struct amount sum;
    double seconds; /* the span; less for a younger meter, but at least 10 */
};

void meter_add(struct meter *m, uint64_t now_ms, struct amount a);
struct reading meter_read(const struct meter *m, uint64_t now_ms, enum meter_span span);

static inline double reading_tps(struct reading r)
{
    return (double)r.sum.messages / r.seconds;
}

#endif
