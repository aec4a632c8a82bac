/*
 * window.h - how many bytes of records may be on their way to a standby. Pure functions.
 *
 * An answer takes the round trip, plus its time in the queue before the narrowest hop. The window is steered to keep
 * that queue short but not empty. So a long link stays full, and on a narrow one the heartbeats, which cross the same
 * routers, do not wait for seconds.
 *
 * The source's own time is left out. A slow disk takes as long for a small batch, so shrinking would never end.
 */
#ifndef BROKER_SITES_WINDOW_H
#define BROKER_SITES_WINDOW_H

#include <stdbool.h>
#include <stdint.h>

#define WINDOW_MIN_BYTES (8u << 10)
#define WINDOW_MAX_BYTES (16u << 20)

struct window {
    uint32_t bytes;
    uint64_t round_trip_ms; /* The time of the quickest answer. */
};

/* What one batch has shown about the link. */
struct window_sample {
    uint32_t bytes;       /* of its records */
    uint64_t took_ms;     /* from the request to the answer */
    bool includes_source; /* The source has not reported its own time, so it is part of `took_ms`. */
    uint64_t pause_ms;    /* How long the rate limit now holds requests back; it counts as a queue. */
    bool has_more;        /* The source had more to send. Otherwise the window does not grow. */
};

/* Returns the window for a link about which nothing is known. */
struct window window_initial(void);
/* Adapts the window to one batch. It at most doubles in a round trip. */
void window_adapt(struct window *w, struct window_sample sample);

#endif
