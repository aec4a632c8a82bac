/*
 * turns.h - is a turn of the loop short enough? A leader that is busy for longer sends its heartbeats late.
 *
 * The limit is for the program as users run it. A sanitizer or an emulator makes everything several times slower, so
 * there only the share counts: no turn may do a third of the whole work.
 */
#ifndef TESTS_LIB_TURNS_H
#define TESTS_LIB_TURNS_H

#include <stdbool.h>
#include <stdint.h>
#include <stdlib.h>

#define TURN_MAX_US 5000u /* CPU time */

#if defined(__has_feature)
#if __has_feature(address_sanitizer) || __has_feature(thread_sanitizer)
#define TURNS_SANITIZED 1
#endif
#endif
#if defined(__SANITIZE_ADDRESS__) || defined(__SANITIZE_THREAD__)
#define TURNS_SANITIZED 1
#endif

static inline bool turn_is_short(uint64_t longest_us, uint64_t all_us)
{
#ifdef TURNS_SANITIZED
    bool slowed = true;
#else
    const char *emulator = getenv("CROSS_EMULATOR");
    bool slowed = emulator && *emulator;
#endif
    return longest_us < TURN_MAX_US || (slowed && longest_us < all_us / 3);
}

#endif
