/* send_window.c - measures commit latencies, and derives the window's limit from them; see send_window.h. */
#include "broker/pipeline/request/send_window.h"

#include <sys/param.h>

/* A probe idles the log for about two lone commits, so the pause between probes is a multiple of that time. */
#define PROBE_PAUSE_COMMITS 100U
#define PROBE_PAUSE_MIN_US  100000U
#define PROBE_PAUSE_MAX_US  10000000U

/* Returns 0 until there have been enough probes. */
static uint64_t lone_latency_us(const struct send_window *w)
{
    uint64_t lowest_us = UINT64_MAX;
    for (uint32_t i = 0; i < SEND_WINDOW_PROBES; i++)
        lowest_us = MIN(lowest_us, w->probes_us[i]);
    return lowest_us;
}

static void end_probe(struct send_window *w, uint64_t latency_us, uint64_t now_us)
{
    for (uint32_t i = SEND_WINDOW_PROBES - 1; i > 0; i--)
        w->probes_us[i] = w->probes_us[i - 1];
    w->probes_us[0] = latency_us;
    uint64_t pause_us = lone_latency_us(w) * PROBE_PAUSE_COMMITS;
    w->next_probe_us = now_us + MIN(MAX(pause_us, PROBE_PAUSE_MIN_US), PROBE_PAUSE_MAX_US);
    w->phase = SEND_WINDOW_OPEN;
}

/* One round at most doubles or halves the limit, so that a single outlier does little harm. */
static void adjust_limit(struct send_window *w, uint64_t latency_us)
{
    w->probes_us[0] = MIN(w->probes_us[0], latency_us);
    uint64_t limit = SEND_WINDOW_MIN_WEIGHT + w->extra;
    uint64_t wanted = w->round.weight * SEND_WINDOW_GAIN * lone_latency_us(w) / latency_us;
    limit = MIN(MAX(wanted, limit / 2), 2 * limit);
    w->extra = limit - MIN(limit, SEND_WINDOW_MIN_WEIGHT);
}

void send_window_end_round(struct send_window *w, uint64_t now_us)
{
    if (w->round.weight > 0 && w->left >= w->round.until) {
        uint64_t latency_us = MAX(now_us - w->round.began_us, 1);
        if (w->phase == SEND_WINDOW_PROBING)
            end_probe(w, latency_us, now_us);
        else
            adjust_limit(w, latency_us);
        w->round.weight = 0;
    }
    if (w->phase == SEND_WINDOW_DRAINING && w->entered == w->left)
        w->phase = SEND_WINDOW_PROBING;
}

void send_window_begin_round(struct send_window *w, uint64_t now_us)
{
    uint64_t weight = w->entered - w->left;
    bool is_heavy = w->phase == SEND_WINDOW_OPEN && weight >= SEND_WINDOW_MIN_WEIGHT;
    if (w->round.weight > 0 || (!is_heavy && w->phase != SEND_WINDOW_PROBING))
        return;
    if (is_heavy && now_us >= w->next_probe_us) {
        w->phase = SEND_WINDOW_DRAINING;
        return;
    }
    w->round.weight = weight;
    w->round.until = w->entered;
    w->round.began_us = now_us;
}
