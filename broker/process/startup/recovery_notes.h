/*
 * recovery_notes.h - the files in which mqrecover tells the broker what it has done to a store
 * (docs/internals/formats/log.md). Everything here blocks: call it at the start, on a worker, or in mqrecover.
 *
 *   recovery     what is unfinished, or that the replica is to rejoin its group
 *   restoring/   a backup that is being copied. The old log is still in its place
 *   superseded   the promotion that has left this replica out. The broker writes it
 *   restored     which part of the log came from a backup, and when. Retention spares that part for a while
 *   detached     where the restored log ended. Addresses that were set before that point are not used
 *   broker-name  the name of a broker that has no brokerName. The broker writes it
 */
#ifndef BROKER_RECOVERY_NOTES_H
#define BROKER_RECOVERY_NOTES_H

#include "common/base/err.h"
#include "dledger/core/types.h"

#define RECOVERY_STAGING_DIR "restoring"
#define DETACHED_FILE        "detached"
#define SUPERSEDED_FILE      "superseded"
#define NAME_FILE            "broker-name"
#define NOTE_MAX_BYTES       512u /* Limits the size of each file. */

enum recovery_step {
    RECOVERY_NONE,
    RECOVERY_RESTORING, /* The store is incomplete, and no broker may start with it. */
    RECOVERY_ERASING,   /* A rejoin is deleting the log, and no broker may start. */
    RECOVERY_REJOIN,    /* The replica behaves as with dLegerJoin=true until it has joined. */
    /* As RECOVERY_REJOIN, and the replica ignores a trustEmptyStore that an earlier recovery left in its settings. */
    RECOVERY_REJOIN_UNTRUSTED,
};

/* Durable on success. RECOVERY_NONE removes the file. */
int recovery_step_write(const char *store_dir, enum recovery_step step, struct err *err) MUSTCHECK;
/* The step of a store that is fit for use. ERR_INVALID: a command was interrupted, and the text says how to go on.
 * ERR_VERSION, ERR_IO. */
int recovery_step_check(const char *store_dir, enum recovery_step *step, struct err *err) MUSTCHECK;
/* Returns true if the folder has a valid file `recovery`, which may be all that is left of a store. */
bool recovery_step_is_noted(const char *store_dir);

struct restored_note {
    dl_pos_t end;     /* of the restored log */
    uint64_t time_ms; /* of the restore, by the wall clock */
};

/* Notes durably that the log up to `end` is restored now, in `restored` and `detached`. */
int restored_note_write(const char *store_dir, dl_pos_t end, struct err *err) MUSTCHECK;
/* ERR_NOT_FOUND: the store was never restored. ERR_INVALID, ERR_VERSION, ERR_IO. */
int restored_note_read(const char *store_dir, struct restored_note *note, struct err *err) MUSTCHECK;
/* *end is 0 without that note. Releases before 0.7.0 wrote none, and their restores keep what they have inherited. */
int detached_note_read(const char *store_dir, dl_pos_t *end, struct err *err) MUSTCHECK;

struct superseded_note {
    struct dl_promotion by;
    bool is_exported; /* `mqrecover export-lost` has saved what the new site lacks. */
};

int superseded_note_write(const char *store_dir, const struct superseded_note *note,
                          struct err *err) MUSTCHECK;
/* ERR_NOT_FOUND: the replica is not superseded. ERR_INVALID, ERR_VERSION, ERR_IO. */
int superseded_note_read(const char *store_dir, struct superseded_note *note, struct err *err) MUSTCHECK;

/* Durable on success. */
int name_note_write(const char *store_dir, const char *name, struct err *err) MUSTCHECK;
/* Returns false if the note is missing or cannot be used. */
bool name_note_read(const char *store_dir, char name[NOTE_MAX_BYTES]);

#endif
