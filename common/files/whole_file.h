/*
 * whole_file.h - small files that are read at once and replaced at once, such as a client's route cache.
 *
 * All functions wait for the disk: call them on a worker, or before the loop runs. The text of an error is the cause
 * alone ("No space left on device"): the caller says which file it is.
 */
#ifndef COMMON_WHOLE_FILE_H
#define COMMON_WHOLE_FILE_H

#include <sys/types.h>

#include "common/base/buf.h"
#include "common/base/err.h"

/* The caller owns *out. max_bytes is 64 MiB at most. Errors: ERR_NOT_FOUND, ERR_TOO_LARGE, ERR_INVALID (it is no
 * regular file), ERR_IO. */
int whole_file_read(const char *path, size_t max_bytes, struct buf **out, struct err *err) MUSTCHECK;
/* Writes and syncs PATH.new with this mode, renames it to PATH, and syncs the directory. So a power cut leaves the old
 * file or the new one, never a part. One writer at a time. ERR_IO: a later start may find either of the two. */
int whole_file_replace(const char *path, const struct buf *bytes, mode_t mode, struct err *err) MUSTCHECK;
/* The two halves of that. After an error of the first, the old file is still in place. */
int whole_file_swap(const char *path, const struct buf *bytes, mode_t mode, struct err *err) MUSTCHECK;
int whole_file_sync_name(const char *path, struct err *err) MUSTCHECK;
/* Syncs `fd`, renames its file `temporary` to `path`, and syncs the directory. On failure it sets errno. */
bool whole_file_commit(int fd, const char *temporary, const char *path) MUSTCHECK;

#endif
