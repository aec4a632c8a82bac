/*
 * clock.c - clock_gettime(2) in the units the program uses.
 */
#include "common/base/clock.h"

#include <stdio.h>
#include <time.h>

#include "common/base/ensure.h"

static uint64_t read_us(clockid_t id)
{
    struct timespec ts;
    int rc = clock_gettime(id, &ts);
    ENSURE(rc == 0);
    return (uint64_t)ts.tv_sec * 1000000 + (uint64_t)ts.tv_nsec / 1000;
}

uint64_t clock_mono_ms(void)
{
    return read_us(CLOCK_MONOTONIC) / 1000;
}

uint64_t clock_mono_us(void)
{
    return read_us(CLOCK_MONOTONIC);
}

uint64_t clock_wall_ms(void)
{
    return read_us(CLOCK_REALTIME) / 1000;
}

uint32_t clock_hour(void)
{
    struct tm local;
    time_t now = (time_t)(clock_wall_ms() / 1000);
    return localtime_r(&now, &local) ? (uint32_t)local.tm_hour : 0;
}

void clock_text(uint64_t wall_ms, char text[CLOCK_TEXT_SIZE])
{
    time_t seconds = (time_t)(wall_ms / 1000);
    struct tm tm;
    size_t len = strftime(text, CLOCK_TEXT_SIZE, "%Y-%m-%dT%H:%M:%S", gmtime_r(&seconds, &tm));
    snprintf(text + len, CLOCK_TEXT_SIZE - len, ".%03uZ", (unsigned)(wall_ms % 1000));
}

uint64_t clock_month_start_ms(uint64_t wall_ms, int months_later, bool utc)
{
    time_t t = (time_t)(wall_ms / 1000);
    struct tm tm;
    (void)(utc ? gmtime_r(&t, &tm) : localtime_r(&t, &tm));
    tm.tm_mon += months_later;
    tm.tm_mday = 1;
    tm.tm_hour = tm.tm_min = tm.tm_sec = 0;
    tm.tm_isdst = -1;
    return (uint64_t)(utc ? timegm(&tm) : mktime(&tm)) * 1000;
}
