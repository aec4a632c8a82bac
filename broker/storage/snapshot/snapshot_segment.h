/* snapshot_segment.h - checks the records of a snapshot's segment and computes its checksum in one pass. Blocks. */
#ifndef BROKER_SNAPSHOT_SEGMENT_H
#define BROKER_SNAPSHOT_SEGMENT_H

#include "dledger/snapshot/snapshot.h"
#include "dledger/store/store.h"

/* Syncs the segment, which lies below the root of `disk`, and adds it to `s`. *newest_ms becomes the store time of the
 * last message that was sent into it, if there is one. ERR_DAMAGED, ERR_IO; ERR_CLOSED from the pace. */
int snapshot_add_segment(struct snapshot *s, struct disk *disk, const struct dl_segment_file *segment,
                         uint64_t *newest_ms, struct pace *pace, struct err *err) MUSTCHECK;

#endif
