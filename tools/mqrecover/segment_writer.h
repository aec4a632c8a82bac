/* segment_writer.h - writes archived entries into segment files. A broker makes their index files. It blocks. */
#ifndef BROKER_RECOVERY_SEGMENT_WRITER_H
#define BROKER_RECOVERY_SEGMENT_WRITER_H

#include "dledger/archive/chunks.h"
#include "dledger/snapshot/files.h"
#include "dledger/store/segment.h"

struct segment_writer {
    const char *dir, *group;
    dl_pos_t begin; /* The log begins with the entry that has this position. */
    uint64_t segment_bytes;
    bool has_begun;
    /* The open segment: */
    int fd;
    char path[FILES_PATH_MAX];
    struct segment_head head;
    struct segment_mark mark;
    struct bld buffer;
};

struct segment_writer segment_writer_of(const char *dir, const char *group, dl_pos_t begin,
                                        uint64_t segment_bytes);
/* It is a chunk_entry_fn. */
int segment_writer_add(void *writer, const struct chunk_entry *entry, struct err *err) MUSTCHECK;
/* Completes and syncs the last segment if `rc` is 0, and else only closes it and returns `rc`. */
int segment_writer_end(struct segment_writer *w, int rc, struct err *err) MUSTCHECK;

#endif
