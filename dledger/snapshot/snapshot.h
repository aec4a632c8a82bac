/*
 * snapshot.h - a copy of a replica's log and state in a directory: what is in it, and whether it is whole.
 *
 *   manifest               text, written last: without it the directory is not a snapshot yet
 *   log/                   the segments and their index files, up to the place where the state stands
 *   state/data.mdb         the state; belongs to no replica yet
 *   state/index/           the index blocks that the state names
 *
 * The manifest (docs/internals/formats/snapshot.md):
 *
 *   ledgermq-snapshot 1
 *   group broker-a
 *   place 4711 3 901234 1b2c3d4e          index, term, end position, checksum of the last entry; in a backup
 *                                         also "made MS newest MS"
 *   members 6712000000...                 if they have ever changed: dledger/store/members_record.h, in hex
 *   file 67108864 89abcdef log/00000000000000000000.seg
 *   ...
 *   end 01234567                          CRC32C of all before this line
 *
 * Brokers make snapshots (broker/storage/snapshot/snapshot_make.h), fetch them (catch_up.h) and start with them
 * (install.h). Tools use reader.h and writer.h. Any thread; what has a pace waits for the disk.
 */
#ifndef DLEDGER_SNAPSHOT_SNAPSHOT_H
#define DLEDGER_SNAPSHOT_SNAPSHOT_H

#include "common/base/buf.h"
#include "dledger/core/types.h"
#include "dledger/snapshot/files.h"

#define SNAPSHOT_MANIFEST     "manifest"
#define SNAPSHOT_FETCHED      "manifest.fetched" /* beside it, when the snapshot came from another replica */
#define SNAPSHOT_PART         "manifest.part"    /* in its place, while the directory is being written */
#define SNAPSHOT_MANIFEST_MAX (8u * 1024 * 1024) /* bytes: 100,000 segments */
#define SNAPSHOT_GROUP_MAX    255u
#define SNAPSHOT_DIRS         3u

extern const char *const snapshot_dirs[SNAPSHOT_DIRS]; /* those that hold the files, parents first */

#define SNAPSHOT_PIECE_BYTES (512u * 1024) /* one answer carries so much: no heartbeat waits for long */

struct snapshot_file {
    char path[48];
    uint64_t size;
    uint32_t crc;
};

struct snapshot {
    char group[SNAPSHOT_GROUP_MAX + 1];
    struct dl_place place;
    struct dl_members members; /* as they are at that place; index 0: the first list, which is not saved */
    /* Wall clock, or 0: not known. A backup holds all that was acknowledged before made_ms. */
    uint64_t made_ms, newest_message_ms;
    struct snapshot_file *files;
    uint32_t count, cap;
    uint32_t id; /* the checksum at its end: another snapshot has another one */
};

void snapshot_release(struct snapshot *s);
uint64_t snapshot_bytes(const struct snapshot *s);
void snapshot_append(struct snapshot *s, const struct snapshot_file *file);
/* Add a file of the directory, as it is now. */
int snapshot_add(struct snapshot *s, const char *dir, const char *path, struct pace *pace,
                 struct err *err) MUSTCHECK;
/* Write the manifest, durably, and with it the names of all files. Sets the id. */
int snapshot_save(struct snapshot *s, const char *dir, struct err *err) MUSTCHECK;

/* Read a manifest that anybody may have sent: paths lead to nowhere but the directory. ERR_MALFORMED, ERR_VERSION. */
int snapshot_parse(struct str text, struct snapshot *out, struct err *err) MUSTCHECK;
/* The text of the file dir/name. ERR_NOT_FOUND. */
int snapshot_read(const char *dir, const char *name, struct buf **text, struct err *err) MUSTCHECK;
int snapshot_load(const char *dir, struct snapshot *out, struct err *err) MUSTCHECK;
/* Compare a file with what the manifest says, and sync it. ERR_DAMAGED. */
int snapshot_check_file(const char *dir, const struct snapshot_file *file, struct pace *pace,
                        struct err *err) MUSTCHECK;
/* The comparison alone. `name` is for the message. */
int snapshot_compare_file(const struct snapshot_file *file, const char *name, uint64_t size, uint32_t crc,
                          struct err *err) MUSTCHECK;
/* Check all files, and sync them, the manifest and the names. */
int snapshot_check(const struct snapshot *s, const char *dir, struct pace *pace, struct err *err) MUSTCHECK;
/* The directories below `dir` that hold the files. */
int snapshot_make_dirs(const char *dir, struct err *err) MUSTCHECK;
int snapshot_sync_names(const char *dir, struct err *err) MUSTCHECK;
/* For a path that a user has given. ERR_INVALID: it is empty, or too long for the names below it. */
int snapshot_check_dir_name(const char *dir, struct err *err) MUSTCHECK;
/* Replaces all but printable ASCII by '?', for a message that quotes a backup. */
void snapshot_make_printable(char *text);

#endif
