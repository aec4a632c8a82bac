/*
 * trim.h - before a deletion, records in the log the first offset that each queue keeps (TOPICS_TRIM).
 *
 * A queue's minimum rises to its oldest owed message, or to the deletion's end if that comes first. What then lies
 * between the minimum and that end is the carrier's to keep (carry.h). A topic's own retention raises the minimums
 * whether the log goes or not. With an archive, only messages that were carried before it began are trimmed here.
 * Leader; loop thread.
 */
#ifndef BROKER_RETENTION_TRIM_H
#define BROKER_RETENTION_TRIM_H

#include "broker/storage/retention/deletion_order.h"

struct trimmer;

struct trimmer *trimmer_new(const struct front *f, deletion_step_fn done, void *arg);
void trimmer_free(struct trimmer *t);
/* Adds a cut for each topic that is carried or trimmed. `order` and `cuts` must stay until `done`, which may be called
 * before this returns, and is not called after modules_stop. */
void trimmer_start(struct trimmer *t, const struct deletion_order *order, struct cut **cuts);

#endif
