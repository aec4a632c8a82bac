/*
 * stamp.h - the time that commands carry into the log.
 *
 * It is this replica's wall clock, as long as that is ahead of the state's clock (broker/state/tables/meta.c), which
 * is the greatest time any leader has given, and never goes back. If the clock of some leader was ahead, now or
 * earlier, the state's clock is ahead of ours. Our own time would not move it then, and the lock of a consumer that
 * has died would be held until our clock has caught up: for a year, if the other one was a year ahead. So the state's
 * clock goes on from where it is, at half speed, until it is right again.
 *
 * What a leader whose clock jumps ahead by J can do, at worst:
 *   at the jump     everything that ends by time ends J too early. Queue locks end at once: two consumers of a group
 *                   may work on one queue until the first one renews its lock (RocketMQ's clients: every 20 s)
 *   for 2 J after   what ends by time takes up to twice as long: a dead consumer's queues are free after 120 s, not 60
 *
 * Pure functions: time comes as an argument.
 */
#ifndef BROKER_FRONT_STAMP_H
#define BROKER_FRONT_STAMP_H

#include <stdint.h>

/* Where the state's clock was, and when by our monotonic clock; all zero at first. */
struct stamp {
    uint64_t state_ms, mono_ms;
};

/* The time for a command that is proposed now. */
uint64_t stamp_next(struct stamp *s, uint64_t wall_ms, uint64_t mono_ms, uint64_t state_ms);

#endif
