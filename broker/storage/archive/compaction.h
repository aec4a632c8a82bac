/*
 * compaction.h - a pass over the objects of the compacted topics.
 *
 * It reads the keys of the objects that are not compacted yet, and then rewrites all up to there, the oldest first.
 * Each rewrite is complete in itself, so a pass that is cut short loses only its work. Loop thread.
 */
#ifndef BROKER_ARCHIVE_COMPACTION_H
#define BROKER_ARCHIVE_COMPACTION_H

#include "broker/storage/archive/census.h"

/* It is all zero while no pass runs. */
struct compaction {
    struct task task; /* first; it reads the keys */
    struct vault *vault;
    struct rows sources; /* of struct archive_object */
    uint32_t read_count; /* After a failure, sources[read_count] could not be read. */
    struct key_map keys;
    dl_pos_t next, end; /* The objects between these are left to rewrite. */
};

/* Returns true if a pass is due. The caller then runs compaction_read_keys as its task. */
bool compaction_begin(struct compaction *pass, const struct census *c, const struct archive_context *a);
int compaction_read_keys(struct task *task);
/* Plans the next rewrite of the pass, as plans.h does. If there is none, the pass has ended. */
bool compaction_plan(struct compaction *pass, const struct census *c, const struct archive_context *a,
                     struct rewrite *r);
void compaction_end(struct compaction *pass);

#endif
