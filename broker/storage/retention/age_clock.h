/*
 * age_clock.h - runs the retention clock (broker/state/retention/retention.h) between its ticks, and proposes them.
 *
 * It shows the time of the last tick, plus the monotonic time since this replica saw that tick. So it never gains on
 * real time. Followers run it too, so that a failover does not delay it. Loop thread.
 */
#ifndef BROKER_RETENTION_AGE_CLOCK_H
#define BROKER_RETENTION_AGE_CLOCK_H

#include "broker/pipeline/context/context.h"
#include "broker/state/retention/retention.h"

struct age_clock {
    const struct front *f;
    struct timer timer;
    uint64_t stored_ms; /* the replicated time from which `base` was taken; 0 if there was none */
    struct clock_reading {
        uint64_t clock_ms, elapsed_ms; /* The second is elapsed_now_ms at the same moment. */
    } base, proposed;
    struct age_mark seen; /* the end of the log at the last look, and when it was first seen there */
    uint64_t ticked_ms;   /* elapsed_now_ms at the last tick, or at the start */
    bool is_proposing;
};

/* *c must stay where it is. */
void age_clock_init(struct age_clock *c, const struct front *f);
void age_clock_release(struct age_clock *c);
/* Call it after entries were applied, so that no time is lost between a tick and the next reading. */
void age_clock_on_applied(struct age_clock *c);
uint64_t age_clock_read(struct age_clock *c);

#endif
