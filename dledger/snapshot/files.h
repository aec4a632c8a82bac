/*
 * files.h - copying, linking, reading and removing whole files for snapshots: at a limited rate, and durably.
 *
 * Everything here waits for the disk: workers, or a process that starts.
 */
#ifndef DLEDGER_SNAPSHOT_FILES_H
#define DLEDGER_SNAPSHOT_FILES_H

#include <stdatomic.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/err.h"

#define FILES_PATH_MAX  1024u
#define FILES_PIECE_MAX (1u * 1024 * 1024) /* bytes read or written at a time */

/* How fast a job may read, so that the disk has time for others; and whether it is to end. */
struct pace {
    uint64_t bytes_per_s; /* 0: as fast as it goes */
    const atomic_bool *stop;
    bool temporary; /* The files need not survive a crash, so file_copy and file_sum do not sync them. */
    uint64_t begun_ms, bytes; /* private, zero at first */
};
/* These bytes were read: wait until it is time for more. ERR_CLOSED: the job is to end. */
int pace_take(struct pace *p, uint64_t bytes) MUSTCHECK;

/* Copy the first `bytes` bytes (UINT64_MAX: all) to a new file, which is zero-filled to whole blocks of 4 KiB and
 * synced. ERR_NOT_FOUND when there is no such file. */
int file_copy(const char *from, const char *to, uint64_t bytes, struct pace *pace, struct err *err) MUSTCHECK;
/* Give a file that does not change any more a second name; where that cannot be (another file system) copy it. */
int file_link(const char *from, const char *to, struct pace *pace, struct err *err) MUSTCHECK;
/* Size and CRC32C of a file, which is synced. ERR_NOT_FOUND. */
int file_sum(const char *path, uint64_t *size, uint32_t *crc, struct pace *pace, struct err *err) MUSTCHECK;
/* Continues *size and *crc over the next `bytes` bytes of the file (UINT64_MAX: the rest). It syncs nothing. */
int file_sum_more(const char *path, uint64_t bytes, uint64_t *size, uint32_t *crc, struct pace *pace,
                  struct err *err) MUSTCHECK;
int file_sync(const char *path, struct err *err) MUSTCHECK;
/* ERR_NOT_FOUND: there is no such file, or it ends earlier. */
int file_read_at(const char *path, uint64_t offset, void *data, size_t len, struct err *err) MUSTCHECK;
/* Writes all of the bytes. `path` is for the message. */
int file_write(int fd, const char *path, const void *data, size_t len, struct err *err) MUSTCHECK;
/* Turns errno into "path: what: cause". Returns ERR_NOT_FOUND, ERR_NO_SPACE or ERR_IO. */
int file_failed(const char *path, const char *what, struct err *err);

/* dir/name. Settings limit how long a directory's path can be (SETTINGS_DIR_MAX). */
void path_join(char path[FILES_PATH_MAX], const char *dir, const char *name);
bool file_exists(const char *path);
int dir_make(const char *path, struct err *err) MUSTCHECK; /* durably; 0 when it is there already */
int dir_sync(const char *path, struct err *err) MUSTCHECK;
/* A directory with all that is in it; 0 when there is none. */
int dir_remove(const char *path, struct err *err) MUSTCHECK;
/* What dir_remove would free. Files that have a second name, as in a backup, free nothing. */
uint64_t dir_freeable_bytes(const char *path);

#endif
