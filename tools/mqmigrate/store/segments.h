/*
 * segments.h - a sequence of files of one size, each named by the position of its first byte. RocketMQ keeps its commit
 * log and each consume queue so. One file is open at a time.
 */
#ifndef MQMIGRATE_SEGMENTS_H
#define MQMIGRATE_SEGMENTS_H

#include <inttypes.h>

#include "common/base/bytes.h"
#include "tools/mqmigrate/store/store_path.h"

#define SEGMENT_NAME "%020" PRIu64

struct segment {
    uint64_t position, bytes;
    char *path;
};

/* A zeroed one is empty. Release it after an error too. */
struct segments {
    struct segment *files;
    uint32_t count, capacity;
    uint64_t begin, end, file_bytes; /* segments_check sets these. */
    const struct segment *open;
    int fd;
};

/* Adds the files of a directory, which need not exist. */
int segments_add(struct segments *s, const char *directory, struct err *err) MUSTCHECK;
/* Sorts the files. ERR_DAMAGED names one that is missing, doubled or of another size. */
int segments_check(struct segments *s, struct err *err) MUSTCHECK;
void segments_release(struct segments *s);

/* These take a position from `begin` to `end` - 1, and stay inside its file. */
const struct segment *segments_find(const struct segments *s, uint64_t position);
int segments_read(struct segments *s, uint64_t position, void *dst, size_t len, struct err *err) MUSTCHECK;
/* Moves the position over a hole of a sparse file, at most to the file's end. */
int segments_skip_hole(struct segments *s, uint64_t *position, struct err *err) MUSTCHECK;

#endif
