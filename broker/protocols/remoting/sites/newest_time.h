/* newest_time.h - finds the time of the newest entry in this replica's log that has one. Loop thread. */
#ifndef BROKER_REMOTING_SITES_NEWEST_TIME_H
#define BROKER_REMOTING_SITES_NEWEST_TIME_H

#include "broker/pipeline/context/context.h"

/* Calls `done` once, perhaps inside this call. The time is by the clock of the leader that proposed the entry. It is
 * too early if the log cannot be read, and 0 if nothing is known. */
void newest_time_find(const struct front *f, void (*done)(void *arg, uint64_t wall_ms), void *arg);

#endif
