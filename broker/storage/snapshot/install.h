/*
 * install.h - a broker that starts with a snapshot puts it into the place of its log and state.
 *
 * Below the store's directory:
 *
 *   incoming/   a snapshot: fetched from another replica, or a backup that somebody has copied there. It is complete
 *               when it has a manifest. A replica with an empty log refuses to start with an operator's incomplete copy
 *   install/    the same, checked and durable. From here on each start goes on with it until it is done:
 *                 log        -> install/old-log          state        -> install/old-state
 *                 install/log   -> log                   install/state   -> state
 *                 the known commit point and the members in `hard` become those of the snapshot
 *                 install/   -> replaced/, which is removed
 *
 * Each step is one rename that is synced before the next, so a crash at any moment leaves a directory in which the next
 * start can see what is done. Term, vote, and whether the replica counts in majorities are its own and stay.
 *
 * A snapshot is only taken when the log does not hold the entry at its end, and has not forgotten it: else the log
 * knows more, and what this replica has acknowledged behind that place would be lost.
 * Nor is it taken when it has another entry where ours is known to be committed: it is of another group, whose name is
 * the same. While files are moved, the lock of the store is held, as it is while the store is open.
 */
#ifndef BROKER_INSTALL_H
#define BROKER_INSTALL_H

#include "dledger/snapshot/snapshot.h"
#include "dledger/store/store.h"

/* dl_store_open, after what an `incoming` or `install` directory asks for. At start only; blocks, for as long as it
 * takes to read a snapshot that was not checked yet. `founds`: a backup begins a new group of opts->members; else, and
 * always with a fetched snapshot, this replica belongs to the members that the snapshot names. */
int install_open_store(const struct dl_store_opts *opts, bool founds, struct dl_store **out,
                       struct err *err) MUSTCHECK;

/* Finds the end of the log in a backup that is waiting to be installed (INSTALL_BACKUP). */
int install_backup_end(const struct dl_store_opts *opts, dl_pos_t *end, struct err *err) MUSTCHECK;
/* Turns a first list into that of a group which begins with a backup that ends at `end`. */
void install_restored_members(struct dl_members *own, const struct snapshot *backup);

/* A snapshot in `incoming` has been checked and synced: have the next start take it. Any thread. */
int install_accept(const char *store_dir, struct err *err) MUSTCHECK;

/* Which complete snapshot waits for a start. */
enum install_source {
    INSTALL_NONE,
    INSTALL_BACKUP,  /* an operator's */
    INSTALL_FETCHED, /* another replica's, and our own log is still in its place */
    INSTALL_BEGUN,   /* another replica's, and it is not */
};
enum install_source install_source(const char *store_dir);
/* Remove it. The store is closed; after INSTALL_BEGUN its log must have been set aside. Blocks. */
int install_abandon(const struct dl_store_opts *opts, struct err *err) MUSTCHECK;

/* For tests: called before each rename. False: stop there, as if the process had died. */
extern bool (*install_step)(void);

#endif
