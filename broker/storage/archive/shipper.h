/*
 * shipper.h - the leader uploads the committed log as it is, at least every archiveBackupIntervalMs.
 *
 * Progress is published only now and then, because each such entry needs an upload itself. A new leader uploads again
 * from the published point. Loop thread.
 */
#ifndef BROKER_ARCHIVE_SHIPPER_H
#define BROKER_ARCHIVE_SHIPPER_H

#include "broker/storage/archive/base/context.h"

#define SHIPPER_UPLOADS     4u         /* at once */
#define SHIPPER_CHUNK_BYTES (8u << 20) /* unless one entry is larger */

struct shipper;

struct shipper *shipper_new(struct archive_context *a);
void shipper_free(struct shipper *s);
void shipper_look(struct shipper *s);
/* Returns the entry up to which the store has the log, as far as this replica knows. */
struct dl_place shipper_confirmed(const struct shipper *s);
/* Returns how many more chunks could be uploaded at once. */
uint32_t shipper_idle_uploads(const struct shipper *s);
/* Returns the wall-clock time of the oldest entry that the store lacks, or 0 if there is none. */
uint64_t shipper_oldest_ms(const struct shipper *s);

#endif
