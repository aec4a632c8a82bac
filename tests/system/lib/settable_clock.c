/*
 * settable_clock.c - moves the clocks of mqbroker_fragile by the milliseconds in two files. $CLOCK_OFFSET makes the
 * wall clock wrong. $CLOCK_PASSED is time that has really passed, so messages age by it too.
 */
#include <stdio.h>
#include <stdlib.h>

#include "broker/storage/retention/elapsed.h"
#include "common/base/clock.h"

/* The linker's option --wrap prescribes these two symbols. */
uint64_t real_wall_ms(void) __asm__("__real_clock_wall_ms");
uint64_t moved_wall_ms(void) __asm__("__wrap_clock_wall_ms");

static uint64_t read_offset_ms(const char *variable)
{
    const char *path = getenv(variable);
    FILE *file = path ? fopen(path, "re") : NULL;
    char text[32];
    long long offset_ms = file && fgets(text, sizeof text, file) ? strtoll(text, NULL, 10) : 0;
    if (file)
        (void)fclose(file);
    return (uint64_t)offset_ms;
}

uint64_t moved_wall_ms(void)
{
    return real_wall_ms() + read_offset_ms("CLOCK_OFFSET") + read_offset_ms("CLOCK_PASSED");
}

uint64_t elapsed_now_ms(void)
{
    return clock_mono_ms() + read_offset_ms("CLOCK_PASSED");
}
