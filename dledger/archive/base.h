/*
 * base.h - a base snapshot in the archive: a replica's state files without its log. With the chunks of the log
 * (chunks.h) it restores any later moment. The files are cut into parts, and the manifest is written last. It blocks.
 */
#ifndef DLEDGER_ARCHIVE_BASE_H
#define DLEDGER_ARCHIVE_BASE_H

#include "dledger/archive/chunks.h"
#include "dledger/snapshot/snapshot.h"

struct base {
    struct snapshot_name name;
    struct lineage lineage;
    bool has_adopted; /* The ancestors are gone for good, and their objects are this origin's to delete. */
    struct snapshot snapshot;
    /* These were taken at the entry `catalog_index`, shortly before the state. */
    dl_index_t catalog_index;
    dl_pos_t log_begin;
    struct archive_fence fence;
    struct rows catalog; /* of struct archive_object: all that the state named */
};

void base_release(struct base *b);

/* Uploads the files of b->snapshot from the directory. */
int base_put_files(struct vault *v, const struct base *b, const char *dir, struct err *err) MUSTCHECK;
/* From now on the snapshot counts. Call it when the store has the log up to the snapshot's place. */
int base_put_manifest(struct vault *v, const struct base *b, const char *dir, struct err *err) MUSTCHECK;

/* Reads a manifest. Release `out` in any case. */
int base_get(struct vault *v, uint64_t origin, const struct snapshot_name *name, struct base *out,
             struct err *err) MUSTCHECK;
/* Lists the chunks that a restore from this snapshot reads, and checks that they have the snapshot's last entry.
 * ERR_DAMAGED: that entry is of another history. Other damage is left to the reader. Release the chunks in any case. */
int base_open_log(const struct base *b, struct shipped_log *log, struct err *err) MUSTCHECK;
/* Decodes a manifest, without I/O. */
int base_decode(struct str contents, struct base *out, struct err *err) MUSTCHECK;
/* Returns the snapshot's parts as rows of struct sized_name, in order, each with the size of its contents. */
struct rows base_parts(const struct base *b);
/* Downloads the files into the directory, durably, and compares them with the manifest. Without `dir` it only
 * compares. */
int base_get_files(struct vault *v, const struct base *b, const char *dir, struct err *err) MUSTCHECK;

#endif
