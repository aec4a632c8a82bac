/*
 * retention.h - the log forgets its oldest part.
 *
 *   leader, every cleanResourceInterval:  how much? --> what still waits there is moved (move.h)
 *                                                   --> one entry, CMD_LOG_FORGET: from here on it is kept
 *   every replica, every second:          segments before that go (dledger/store), then their part of the index
 *
 * How much: what is older than fileReservedTime, in the hours of deleteWhen or when the disk is used beyond
 * diskMaxUsedSpaceRatio; what is more than logMaxBytes; and, whatever its age, while the disk is used beyond
 * diskSpaceCleanForciblyRatio: each time as much as was written since, and one segment more. As RocketMQ's
 * CleanCommitLogService has it, but for logMaxBytes.
 *
 * Never what some replica does not have on its disk yet, so that it can catch up (forget.h); but those that are away
 * are not waited for: that could be for ever, and they can fetch a snapshot (broker/catch_up.h). Loop thread.
 */
#ifndef BROKER_FRONT_RETENTION_H
#define BROKER_FRONT_RETENTION_H

#include <stdint.h>

#include "common/bytes.h"
#include "common/ensure.h"

struct front;
struct retention;

struct retention *retention_new(struct front *f);
/* Node and store are about to go. */
void retention_stop(struct retention *r);
void retention_free(struct retention *r);
/* An operator does not want to wait for the hours of deleteWhen. */
void retention_now(struct retention *r);
/* A little more on the disk, and messages are forgotten whatever their age. */
bool retention_is_near_force(const struct retention *r);

/* "04;16", hours of the day by local time: *hours gets bits 4 and 16. ERR_INVALID. */
int retention_hours_read(struct str when, uint32_t *hours) MUSTCHECK;

#endif
