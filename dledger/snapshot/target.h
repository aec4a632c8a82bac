/*
 * target.h - the directory into which writer.c copies a backup. All calls block.
 *
 * The file manifest.part is made first and renamed to manifest last, when everything else is synced. So a directory
 * that has it is an interrupted copy, which may be replaced, and one that has a manifest is complete.
 */
#ifndef DLEDGER_SNAPSHOT_TARGET_H
#define DLEDGER_SNAPSHOT_TARGET_H

#include "dledger/snapshot/snapshot.h"

struct target;

/* Makes and locks `dir`, and removes an interrupted copy. ERR_EXISTS: it holds anything else. ERR_LOCKED. */
int target_open(const char *dir, struct target **out, struct err *err) MUSTCHECK;
/* Removes all that was written, unless target_finish has succeeded. NULL is allowed. */
void target_close(struct target *t);

int target_fd(const struct target *t); /* The directory's descriptor, lent. */
/* Makes the file `path` of the manifest. The target syncs and closes *fd. */
int target_create(struct target *t, const char *path, int *fd, struct err *err) MUSTCHECK;
int target_finish(struct target *t, struct str manifest, struct err *err) MUSTCHECK;

#endif
