/*
 * paused_clock.h - stops time for the calling thread, so that nothing falls due while a test prepares its case.
 *
 * It replaces clock_gettime, so only one file of a test program may include it.
 */
#ifndef TESTS_LIB_PAUSED_CLOCK_H
#define TESTS_LIB_PAUSED_CLOCK_H

#include <stdbool.h>
#include <sys/syscall.h>
#include <time.h>
#include <unistd.h>

static _Thread_local struct {
    bool active;
    struct timespec wall, monotonic;
} paused_clock;

int clock_gettime(clockid_t clock_id, struct timespec *tp)
{
    bool is_monotonic = clock_id == CLOCK_MONOTONIC || clock_id == CLOCK_MONOTONIC_COARSE;
    if (!paused_clock.active || (clock_id != CLOCK_REALTIME && !is_monotonic))
        return (int)syscall(SYS_clock_gettime, clock_id, tp);
    *tp = clock_id == CLOCK_REALTIME ? paused_clock.wall : paused_clock.monotonic;
    return 0;
}

static inline void pause_clock(void)
{
    clock_gettime(CLOCK_REALTIME, &paused_clock.wall);
    clock_gettime(CLOCK_MONOTONIC, &paused_clock.monotonic);
    paused_clock.active = true;
}

static inline void add_milliseconds(struct timespec *time, unsigned ms)
{
    long ns = time->tv_nsec + (long)(ms % 1000) * 1000000;
    time->tv_sec += ms / 1000 + ns / 1000000000;
    time->tv_nsec = ns % 1000000000;
}

/* Moves the paused clocks on by exactly this much. It also sleeps that long, so that they never overtake the real ones,
 * or the kernel's work on a socket. */
static inline void advance_clock(unsigned ms)
{
    usleep(ms * 1000);
    add_milliseconds(&paused_clock.wall, ms);
    add_milliseconds(&paused_clock.monotonic, ms);
}

/* Both clocks jump to the real time. */
static inline void resume_clock(void)
{
    paused_clock.active = false;
}

#endif
