/*
 * snapshot_room.h - finds out whether a snapshot fits on the disk of the replica that needs it. Waits for the disk.
 */
#ifndef BROKER_SNAPSHOT_ROOM_H
#define BROKER_SNAPSHOT_ROOM_H

#include <stdbool.h>
#include <stdint.h>

#include "common/base/err.h"

/* Returns 0 if `bytes` more fit beside the store. Logs and states that repair has set aside are removed if that is
 * needed. With ERR_NO_SPACE, *fits_without_log says whether giving up the store's log and state would help. */
int snapshot_room_check(const char *store_dir, uint64_t bytes, uint64_t segment_bytes, bool *fits_without_log,
                        struct err *err) MUSTCHECK;

#endif
