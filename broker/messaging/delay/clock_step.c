/* clock_step.c - compares the wall clock with the monotonic one and with the state's; see clock_step.h. */
#include "broker/messaging/delay/clock_step.h"

#include <string.h>

void clock_steps_drop(struct clock_steps *steps, uint32_t index)
{
    steps->count--;
    memmove(&steps->items[index], &steps->items[index + 1], (steps->count - index) * sizeof steps->items[0]);
}

uint64_t clock_steps_observe(struct clock_steps *steps, const struct clock_reading *now)
{
    struct clock_reading last = steps->last;
    bool same_term = last.term == now->term;
    uint64_t expected_ms = same_term ? last.wall_ms + (now->mono_ms - last.mono_ms) : now->state_ms;
    bool set_back = expected_ms >= now->wall_ms + CLOCK_STEP_MIN_MS;
    steps->last = *now;
    if (!same_term)
        steps->count = 0;
    if (set_back) {
        if (steps->count == CLOCK_STEPS_MAX)
            clock_steps_drop(steps, 0);
        steps->items[steps->count++] =
            (struct clock_step){.old_ms = expected_ms,
                                .mono_ms = now->mono_ms,
                                .ahead_ms = now->wall_ms + (expected_ms - now->wall_ms) / 2,
                                .own_from = steps->steady_from,
                                .own_to = same_term ? last.log_end : 0,
                                .log_end = now->log_end};
    }
    if (!same_term || set_back || now->wall_ms >= expected_ms + CLOCK_STEP_MIN_MS)
        steps->steady_from = now->log_end;
    return set_back ? expected_ms - now->wall_ms : 0;
}

uint64_t clock_step_old_ms(const struct clock_step *step, uint64_t mono_ms)
{
    return step->old_ms + (mono_ms - step->mono_ms);
}

bool clock_step_stamped(const struct clock_step *step, dl_pos_t position, uint64_t began_ms)
{
    return (position >= step->own_from && position < step->own_to) ||
           (position < step->log_end && began_ms > step->ahead_ms);
}
