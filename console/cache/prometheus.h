/* prometheus.h - the older part of a curve, by a fixed query for each kind of curve. Plain HTTP. Blocks; any thread. */
#ifndef CONSOLE_MIRROR_PROMETHEUS_H
#define CONSOLE_MIRROR_PROMETHEUS_H

#include "common/base/bytes.h"
#include "common/base/err.h"

struct time_axis {
    int64_t first_ms, step_ms;
    uint32_t points;
};

/* Fills in those of the figures in `values` that are unknown. `url` is the setting prometheusUrl; `series` a name as in
 * /history, and one that Prometheus does not have is no error. deadline_ms: by clock_mono_ms. */
int prometheus_fill(const char *url, struct str series, struct time_axis axis, double *values,
                    uint64_t deadline_ms, struct err *err) MUSTCHECK;

#endif
