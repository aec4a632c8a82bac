/*
 * snapshot_make.h - makes snapshots (snapshot.h) of this replica while it works. Loop thread.
 *
 * Sealed segments and full index files do not change any more, so the snapshot gets a second name for them, and no
 * copy: it takes little room at first, and keeps what the log forgets meanwhile. Only LMDB's file, the newest segment
 * and the newest index file are copied. In this order:
 *
 *   1. worker   names the sealed segments. The state that is copied next may need the oldest one, for a delayed
 *               message, which the log moves and forgets while we copy
 *   2. loop     the state's checkpoint is brought up to date
 *   3. worker   LMDB's file is copied from a read transaction, then the index files are named: all blocks that the
 *               copy names were on disk before it
 *   4. loop     says which segments hold the log up to the place of the copy
 *   5. worker   names and copies the new ones, checks every record while it computes checksums, writes the manifest
 */
#ifndef BROKER_SNAPSHOT_MAKE_H
#define BROKER_SNAPSHOT_MAKE_H

#include "broker/state/state.h"
#include "dledger/snapshot/snapshot.h"
#include "dledger/store/store.h"

struct maker;
struct maker_opts {
    const char *group, *store_dir, *state_dir;
    struct dl_store *store;
    struct state *state;
    struct checkpoint *checkpoint;
    struct worker *worker; /* may be busy for long */
    uint64_t bytes_per_s;  /* how fast it reads for the checksums; 0: no limit */
};

struct maker *maker_new(const struct maker_opts *opts);
/* What is under way ends soon, and nobody is called any more. Before the state and the store are closed: free the
 * worker after this, and then the maker. */
void maker_stop(struct maker *m);
void maker_free(struct maker *m);

/* Make one in the directory `dir`, whose parent is there; what is in it goes. `done` gets the snapshot, lent; or NULL
 * and an error with words, and nothing is left. ERR_BUSY when one is being made. */
typedef void (*maker_fn)(void *arg, const struct snapshot *s, const struct err *err);
int maker_start(struct maker *m, const char *dir, maker_fn done, void *arg) MUSTCHECK;

struct maker_backup {
    dl_index_t min_index; /* It fails unless it goes up to this entry, which is applied. */
    uint64_t made_ms;     /* for the manifest */
    uint64_t bytes_per_s; /* instead of that of maker_opts */
    bool without_log;     /* Only the state is copied. */
    bool temporary;       /* The next start removes it, so its files are not synced. */
};
/* The same for a backup, whose manifest also has times. */
int maker_start_backup(struct maker *m, const char *dir, const struct maker_backup *backup, maker_fn done,
                       void *arg) MUSTCHECK;
bool maker_is_busy(const struct maker *m);
/* Returns true once no later entry can get into the newest snapshot, which is before its state is copied. */
bool maker_has_place(struct maker *m);
/* The one that is being made fails soon, unless it is nearly complete. `done` is called as usual. */
void maker_cancel(struct maker *m);

#endif
