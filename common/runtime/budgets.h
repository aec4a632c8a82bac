/*
 * budgets.h - lowers the defaults of a daemon's memory budgets so that they fit its cgroup's limit.
 *
 * A default is never raised, and a value that the operator has set is never changed. Main thread, at the start.
 */
#ifndef COMMON_BUDGETS_H
#define COMMON_BUDGETS_H

#include "common/config/conf.h"

#define BUDGETS_MAX 9u /* It limits the budgets of one daemon. */

struct budget {
    const char *key; /* It names a CONF_SIZE row. NULL ends the list. */
    int64_t percent; /* This is its share of the memory that is not reserved. */
    int64_t min_mib;
};

struct memory_plan {
    int64_t start_mib;       /* The daemon refuses to start with a lower limit. */
    int64_t reserved_mib;    /* The program and its tables need this much, whatever the limit. */
    const char *reserved_by; /* It names the setting that lowers reserved_mib, or is NULL. */
    struct budget budgets[BUDGETS_MAX + 1];
};

/* Lowers the defaults. Returns ERR_INVALID if the limit is too small for a start. */
int budgets_fit(struct conf *conf, const struct memory_plan *plan, int64_t limit_bytes,
                struct err *err) MUSTCHECK;
/* Under a small limit, makes the allocator return large buffers to the kernel as soon as they are freed. */
void budgets_tune_allocator(int64_t limit_bytes);
/* Logs the budgets in force, with a warning if they can exceed the limit. */
void budgets_log(const struct conf *conf, const struct memory_plan *plan, int64_t limit_bytes);

#endif
