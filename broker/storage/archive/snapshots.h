/*
 * snapshots.h - the leader puts base snapshots into the store (dledger/archive/base.h), and runs the collector.
 *
 *   copy the state --> upload its files --> wait until the log is shipped up to there --> upload the manifest
 *
 * One is made four times in a restore window, and sooner when the log has moved on by more than its length, so that a
 * restore has little to replay. The scrubber asks for one after a loss. Loop thread.
 */
#ifndef BROKER_ARCHIVE_SNAPSHOTS_H
#define BROKER_ARCHIVE_SNAPSHOTS_H

#include "broker/storage/archive/scrubber.h"
#include "broker/storage/snapshot/snapshot_make.h"

struct snapshots;

/* It removes what an earlier run has left in storePathRootDir. */
struct snapshots *snapshots_new(struct archive_context *a, struct maker *maker, const struct shipper *shipper,
                                struct archive_scrubber *scrubber);
void snapshots_free(struct snapshots *s);
void snapshots_look(struct snapshots *s);
/* Returns when the origin's newest snapshot was made, or 0 if none is known. */
uint64_t snapshots_newest_ms(const struct snapshots *s);

#endif
