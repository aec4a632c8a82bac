/*
 * cleaner.h - the leader's upkeep of the archive's objects, one rewrite at a time.
 *
 *   census (census.h) --> spare what is owed (sparing.h) --> plan (plans.h, compaction.h) --> rewrite --> publish
 *
 * It looks every cleanResourceInterval, and at once after a rewrite. Loop thread.
 */
#ifndef BROKER_ARCHIVE_CLEANER_H
#define BROKER_ARCHIVE_CLEANER_H

#include "broker/storage/archive/publisher.h"

struct cleaner;

struct cleaner *cleaner_new(struct publisher *publisher);
/* Ends a survey that is under way. Call it once, when the workers have stopped. */
void cleaner_stop(struct cleaner *c);
/* After pieces_release. */
void cleaner_free(struct cleaner *c);
void cleaner_look(struct cleaner *c);

#endif
