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
    if (!paused_clock.active || (clock_id != CLOCK_REALTIME && clock_id != CLOCK_MONOTONIC))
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

/* Both clocks jump to the real time. */
static inline void resume_clock(void)
{
    paused_clock.active = false;
}

#endif
