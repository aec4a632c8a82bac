/* settable_clock.c - moves the wall clock of mqbroker_fragile by the milliseconds in the file $CLOCK_OFFSET. */
#include <stdio.h>
#include <stdlib.h>

#include "common/base/clock.h"

/* The linker's option --wrap prescribes these two symbols. */
uint64_t real_wall_ms(void) __asm__("__real_clock_wall_ms");
uint64_t moved_wall_ms(void) __asm__("__wrap_clock_wall_ms");

uint64_t moved_wall_ms(void)
{
    const char *path = getenv("CLOCK_OFFSET");
    FILE *file = path ? fopen(path, "re") : NULL;
    char text[32];
    long long offset_ms = file && fgets(text, sizeof text, file) ? strtoll(text, NULL, 10) : 0;
    if (file)
        (void)fclose(file);
    return real_wall_ms() + (uint64_t)offset_ms;
}
