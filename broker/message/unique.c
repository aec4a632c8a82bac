/*
 * unique.c - see unique.h.
 */
#include "broker/message/unique.h"

#include <stdio.h>

#include "common/base/clock.h"

void unique_next(struct unique *u, char *text)
{
    uint64_t n = u->count++, now_ms = clock_wall_ms();
    snprintf(text, UNIQUE_CHARS + 1, "%08X%04X%08X%08X%04X", u->address, (unsigned)(u->started_ms & 0xFFFF),
             (unsigned)(u->started_ms >> 16), (unsigned)(now_ms - clock_month_start_ms(now_ms, 0, true)),
             (unsigned)(n & 0xFFFF));
}
