/*
 * download.h - makes a backup of any moment from a group's archive. It only reads the store, and blocks.
 *
 *   the newest snapshot before that moment --> apply the log up to it --> write the log that this state still needs
 *
 * Archived messages stay where they are.
 */
#ifndef BROKER_RECOVERY_DOWNLOAD_H
#define BROKER_RECOVERY_DOWNLOAD_H

#include "dledger/snapshot/reader.h"
#include "tools/mqrecover/commands.h"
#include "tools/mqrecover/replay.h"

struct download;

/* Chooses the origin, the snapshot and the last entry, and prints them. Close it in any case. */
int download_open(const struct stopped_store *t, const struct command_options *options, struct download **out,
                  struct err *err) MUSTCHECK;
void download_close(struct download *d); /* NULL is allowed. */

/* Describes the backup. Its size is an estimate, and its members are the snapshot's until download_run has ended. */
const struct snapshot *download_backup(const struct download *d);
/* Writes log and state into a new directory, durably. */
int download_run(struct download *d, const char *dir, snapshot_progress_fn show, void *arg,
                 struct err *err) MUSTCHECK;
const struct lineage *download_lineage(const struct download *d);

/* ---- The single steps. Of `t` they need only the settings, the group and `self`. ---- */

/* For restore-topic --force, the log has all chunks whatever gaps they leave, and a state ends before damage. */

/* Opens the archive and chooses the origin. Close it in any case. */
int download_connect(const struct stopped_store *t, const struct command_options *options,
                     struct download **out, struct err *err) MUSTCHECK;
/* Chooses the snapshot and the last entry for the moment that the options name now. */
int download_choose(struct download *d, struct err *err) MUSTCHECK;
/* Makes the state of that moment in a new directory. `replay` is zeroed; close it in any case. */
int download_state(struct download *d, const char *dir, struct replay *replay, snapshot_progress_fn show,
                   void *arg, struct err *err) MUSTCHECK;
/* Lists the log again, which may have grown. */
int download_list_log(struct download *d, struct err *err) MUSTCHECK;
const struct shipped_log *download_log(const struct download *d);
/* Returns rows of struct origin_row: the ancestors' histories that can still be restored, the nearest first. */
const struct rows *download_earlier(const struct download *d);
const char *download_broker_name(const struct download *d);
uint64_t download_window_ms(const struct download *d); /* archiveRestoreWindowMs */

#endif
