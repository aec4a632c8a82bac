/*
 * send_window.h - how many sends may be uncommitted in the log: enough to keep disk and network busy, and no more.
 *
 * A send's weight is its size plus SEND_WINDOW_REQUEST_WEIGHT. SEND_WINDOW_MIN_WEIGHT always fits. Above that, the
 * limit follows the commit latency, as a TCP Vegas window follows the round trip: a full window may take
 * SEND_WINDOW_GAIN times as long as a lone entry. So a slow disk or a distant majority gets a large window.
 *
 * Under steady load no entry is alone, so now and then the window lets the log drain, and admits one as a probe.
 *
 * A pure data structure: time comes as an argument. Sends leave in the order in which they entered.
 */
#ifndef BROKER_PIPELINE_REQUEST_SEND_WINDOW_H
#define BROKER_PIPELINE_REQUEST_SEND_WINDOW_H

#include <stdint.h>

/* A request costs about as much time as so many bytes of its body. */
#define SEND_WINDOW_REQUEST_WEIGHT (8U * 1024)
/* The lowest limit. It admits about 340 sends of 1 KiB, or 40 batches of 64 KiB. */
#define SEND_WINDOW_MIN_WEIGHT (UINT64_C(3) * 1024 * 1024)
/* The commit of a full window may take so many times as long as that of a lone entry. */
#define SEND_WINDOW_GAIN 3U
/* A busy processor only adds latency, so the lowest of so many probes counts. */
#define SEND_WINDOW_PROBES 4U

/* All zero is an empty window. */
struct send_window {
    uint64_t entered, left; /* These sum up the weights since the start. */
    uint64_t extra;         /* By so much the limit exceeds SEND_WINDOW_MIN_WEIGHT. */
    /* The running measurement, if `weight` is not 0. It ends when `left` reaches `until`. */
    struct {
        uint64_t weight, until, began_us;
    } round;
    uint64_t probes_us[SEND_WINDOW_PROBES]; /* The newest is first. A faster round replaces it. */
    uint64_t next_probe_us;
    enum { SEND_WINDOW_OPEN, SEND_WINDOW_DRAINING, SEND_WINDOW_PROBING } phase;
};

/* Returns true if one more entry may enter the log, whatever its weight. */
static inline bool send_window_has_room(const struct send_window *w)
{
    return w->entered == w->left ||
           (w->phase == SEND_WINDOW_OPEN && w->entered - w->left < SEND_WINDOW_MIN_WEIGHT + w->extra);
}

/* A send has entered the log. */
static inline void send_window_enter(struct send_window *w, uint64_t weight)
{
    w->entered += weight;
}

/* A send was committed, or has failed. */
static inline void send_window_leave(struct send_window *w, uint64_t weight)
{
    w->left += weight;
}

/* Ends the measurement if its sends have left, and adjusts the limit. Call it before further sends enter. */
void send_window_end_round(struct send_window *w, uint64_t now_us);
/* The sends that have entered are on their way to the disks. Begins a measurement if none runs. */
void send_window_begin_round(struct send_window *w, uint64_t now_us);

#endif
