/* window.c - see window.h. */
#include "broker/cluster/sites/window.h"

#include <sys/param.h>

#define INITIAL_BYTES (16u << 10) /* A link of 1 Mbit/s carries twice this within an election timeout. */

/* The queue may last one round trip, which TCP needs to replace a lost packet, within these limits. */
#define QUEUE_MIN_MS 100u
#define QUEUE_MAX_MS 200u

#define SOURCE_MAX_MS 500u /* So much of a delay is put down to a source that does not report its time. */

static uint64_t clamp(uint64_t value, uint64_t least, uint64_t most)
{
    return MIN(MAX(value, least), most);
}

struct window window_initial(void)
{
    return (struct window){.bytes = INITIAL_BYTES, .round_trip_ms = UINT64_MAX};
}

void window_adapt(struct window *w, struct window_sample sample)
{
    /* The smallest window measures anew, or a route that has become longer would pass for a queue for ever. */
    if (w->bytes == WINDOW_MIN_BYTES || sample.took_ms < w->round_trip_ms)
        w->round_trip_ms = sample.took_ms;
    uint64_t target_ms = w->round_trip_ms + clamp(w->round_trip_ms, QUEUE_MIN_MS, QUEUE_MAX_MS);
    if (sample.includes_source)
        sample.took_ms -= MIN(sample.took_ms - w->round_trip_ms, SOURCE_MAX_MS);
    /* The batch's share of the window is replaced by as much as would have arrived in the target time. */
    uint64_t share = MIN(sample.bytes, w->bytes);
    uint64_t in_time = share * target_ms / MAX(sample.took_ms + sample.pause_ms, 1);
    uint64_t new_share = MIN(in_time, sample.has_more ? 2 * share : share);
    w->bytes = (uint32_t)clamp(w->bytes - share + new_share, WINDOW_MIN_BYTES, WINDOW_MAX_BYTES);
}
