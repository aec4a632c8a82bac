/*
 * stamp.c - see stamp.h.
 */
#include "broker/pipeline/request/stamp.h"

uint64_t stamp_next(struct stamp *s, uint64_t wall_ms, uint64_t mono_ms, uint64_t state_ms)
{
    uint64_t slow_ms = s->state_ms + (mono_ms - s->mono_ms) / 2;
    if (slow_ms < state_ms) { /* another leader has moved it, or our own clock has been set back */
        *s = (struct stamp){state_ms, mono_ms};
        slow_ms = state_ms;
    }
    return wall_ms > slow_ms ? wall_ms : slow_ms;
}
