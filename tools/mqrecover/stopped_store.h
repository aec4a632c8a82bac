/*
 * stopped_store.h - the store that mqrecover works on: its lock, what it holds, and the steps that change it.
 * Everything blocks.
 */
#ifndef BROKER_RECOVERY_STOPPED_STORE_H
#define BROKER_RECOVERY_STOPPED_STORE_H

#include "broker/pipeline/config/settings.h"
#include "dledger/snapshot/files.h"
#include "dledger/store/meta.h"
#include "dledger/store/store.h"

struct stopped_store {
    struct disk disk; /* Not set unless `exists`. Its lock is shared with whoever opens the store here. */
    struct disk_ops ops;
    int lock; /* -1: not held */
    bool exists;
    char nearest_dir[FILES_PATH_MAX]; /* the store, or its nearest parent that exists */
    const struct settings *settings;
    const char *dir, *group;
    dl_peer_t self;
    struct dl_members first; /* dLegerPeers */

    /* What stopped_store_open has found. */
    bool has_hard; /* `hard` is valid */
    struct meta_slot hard;
    bool has_log;               /* There are segments, readable or not. */
    dl_index_t last_index;      /* 0: the log is empty or cannot be read. */
    dl_term_t last_term;        /* of that entry */
    uint64_t newest_message_ms; /* 0: unknown */
    struct dl_members members;  /* the newest list that the store or the settings have */
};

/* `settings`, `self` and `first` are set, and the rest is zero. Locks and inspects the store. Nothing is created
 * unless `will_change`. Refuses the store of another group or replica. Call stopped_store_close in any case. */
int stopped_store_open(struct stopped_store *t, bool will_change, struct err *err) MUSTCHECK;
void stopped_store_close(struct stopped_store *t);

/* The origin of the group that this store has joined (docs/internals/design/recovery.md), or 0 if that is unknown. */
uint32_t stopped_store_origin(const struct stopped_store *t);

/* The bytes that stopped_store_erase would free. A file that a backup shares frees none. */
uint64_t stopped_store_erasable_bytes(const struct stopped_store *t);
/* True if stopped_store_erase or stopped_store_drop_staging would delete `path`. */
bool stopped_store_would_erase(const struct stopped_store *t, const char *path);
/* Deletes log, state and hard state, durably. Backups, the audit trail and keys stay. */
int stopped_store_erase(struct stopped_store *t, struct err *err) MUSTCHECK;
/* Deletes what an interrupted restore has copied. */
int stopped_store_drop_staging(struct stopped_store *t, struct err *err) MUSTCHECK;
/* Deletes the note that another site was promoted. */
int stopped_store_lift_fence(struct stopped_store *t, struct err *err) MUSTCHECK;

/* In one atomic write: the log is committed up to `place`, where `members` hold, and this replica has joined in an
 * epoch after that of `term`. */
int stopped_store_save_joined(struct stopped_store *t, const struct dl_place *place,
                              const struct dl_members *members, dl_term_t term, struct err *err) MUSTCHECK;

#endif
