/*
 * clock.h - the only reader of time. The loop, the broker's front and the tools call it; dledger/core and
 * broker/state get time as a parameter.
 */
#ifndef COMMON_CLOCK_H
#define COMMON_CLOCK_H

#include <stdbool.h>
#include <stdint.h>

uint64_t clock_mono_ms(void); /* CLOCK_MONOTONIC; for timers, leases, deadlines */
uint64_t clock_mono_us(void);
uint32_t clock_hour(void);    /* of the day, 0 to 23, by local time */
uint64_t clock_wall_ms(void); /* CLOCK_REALTIME since 1970; for time stamps people and clients see */
#define CLOCK_TEXT_SIZE 40u
void clock_text(uint64_t wall_ms, char text[CLOCK_TEXT_SIZE]); /* "2026-03-01T17:05:09.042Z" */
/* When the month of wall_ms began, or one some months later; by this process's time zone or by UTC. */
uint64_t clock_month_start_ms(uint64_t wall_ms, int months_later, bool utc);

#endif
