/*
 * vault.h - one group's part of an object store, with the keys that open it.
 *
 * Objects are encrypted with data keys, which lie in the store, wrapped by the operator's master keys. So a new master
 * key needs only the few data keys to be wrapped again. Each origin keeps copies of those that it has inherited.
 *
 * A wrong or missing master key is always ERR_LOCKED. An object that should exist and does not is ERR_DAMAGED, also
 * one with a data key. Any thread; all but the first five functions block.
 */
#ifndef DLEDGER_ARCHIVE_VAULT_H
#define DLEDGER_ARCHIVE_VAULT_H

#include "dledger/archive/block.h"
#include "dledger/archive/layout.h"

/* The origin under which a group writes, and those from which it was restored, the newest first. */
struct lineage {
    uint64_t origins[1 + ARCHIVE_ANCESTORS_MAX];
    uint32_t count;
};

struct vault;

/* The store must outlive it. Without `key_file`, nothing is encrypted. */
struct vault *vault_new(struct object_store *store, const char *group, const char *key_file);
void vault_free(struct vault *v);
const struct layout *vault_layout(const struct vault *v);
/* Keys are looked for under these origins first. The next write also checks them again. */
void vault_set_lineage(struct vault *v, const struct lineage *lineage);
/* Returns true once a data key was needed of which the store has no sound copy. */
bool vault_has_lost_key(struct vault *v);

/* Checks that the key file opens all data keys of the first origin, and keeps them in memory. */
int vault_check_keys(struct vault *v, struct err *err) MUSTCHECK;
/* The same for a broker's start. A clone may have added a data key under a master key of its own. So if the log has a
 * chunk for which these writers do not account, it is enough that the file opens any data key. */
int vault_check_start(struct vault *v, const struct archive_writers *writers, struct err *err) MUSTCHECK;
/* Returns the key for new objects. After a change of the key file, it first wraps all data keys with the current master
 * key. */
int vault_writing_key(struct vault *v, struct block_key *key, struct err *err) MUSTCHECK;
/* Deletes the copies of data keys under master keys that have left the file. A copy of the store may still have such a
 * master key, so this waits until the collector's horizon has been written under the current one. */
int vault_delete_retired_keys(struct vault *v, const struct snapshot_name *horizon,
                              struct err *err) MUSTCHECK;

struct key_counts {
    uint32_t read, written;
};
/* Reads the first origin's copy of each data key that is in memory, and writes the missing or damaged ones again. */
int vault_repair_keys(struct vault *v, struct key_counts *counts, struct err *err) MUSTCHECK;

/* Reads a part of an object, or all of it for the length 0. */
int vault_read(struct vault *v, const char *name, struct extent where, struct buf **out,
               struct err *err) MUSTCHECK;
/* Checks the block at `data`, and decrypts it in place. */
int vault_open_block(struct vault *v, uint8_t *data, const char *name, struct extent where,
                     struct str *contents, struct err *err) MUSTCHECK;
/* Does both, for one block. `contents` lie in *out, which is NULL after a failure. */
int vault_read_block(struct vault *v, const char *name, struct extent where, struct buf **out,
                     struct str *contents, struct err *err) MUSTCHECK;
/* Writes an object of one block, whose contents are these parts, and reads it back. */
int vault_put_block(struct vault *v, const char *name, const struct str *parts, uint32_t count,
                    struct err *err) MUSTCHECK;

#endif
