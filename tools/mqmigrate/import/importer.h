/*
 * importer.h - copies a source into a group. All progress is in the group's log, so a new importer goes on where an
 * interrupted one ended. After an error, close it and open another. Calls block.
 */
#ifndef MQMIGRATE_IMPORTER_H
#define MQMIGRATE_IMPORTER_H

#include "tools/mqmigrate/import/holders.h"
#include "tools/mqmigrate/import/job.h"

struct importer;

/* Checks both sides before anything changes, then begins or claims the migration. Both are lent. */
int importer_open(struct source *source, struct target *target, struct importer **out,
                  struct err *err) MUSTCHECK;
void importer_close(struct importer *im);

/* Copies records for about duration_ms, or to a stopped store's end, and prints the progress now and then. */
int importer_copy(struct importer *im, uint32_t duration_ms, uint64_t *lag_bytes, struct err *err) MUSTCHECK;
/* Reads the source's tables and then its log's end, and returns when the group has committed all of that: records,
 * topics, groups, offsets, leases and what is pending. Only changes are sent. If the source stands still, the group is
 * then complete and may be committed at source->position. */
int importer_synchronize(struct importer *im, struct err *err) MUSTCHECK;
/* From deadline_ms (clock_mono_ms; 0 for none) on, importer_synchronize stops reading records and returns ERR_TIMEOUT.
 * The importer stays usable after that. */
void importer_set_deadline(struct importer *im, uint64_t deadline_ms);

/* Returns 0 if the group's committed migration had this source, up to its present end. It changes nothing. */
int importer_check_committed(struct source *source, struct target *target, struct err *err) MUSTCHECK;
/* Goes through a whole import without a group. What would stop a real one is added to `problems`. `holders`
 * may be NULL; release it also after an error. */
int importer_rehearse(struct source *source, struct import_counts *counts, struct holders *holders,
                      struct problems *problems, struct err *err) MUSTCHECK;
/* Adds what would stop the import into this group, given the counts of a rehearsal. It changes nothing. */
int importer_check_group(struct source *source, struct target *target, const struct import_counts *counts,
                         struct problems *problems, struct err *err) MUSTCHECK;

#endif
