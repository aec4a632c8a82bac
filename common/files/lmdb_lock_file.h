/*
 * lmdb_lock_file.h - makes LMDB's lock.mdb such that a full disk does not end the process. Any thread.
 *
 * Every transaction, also one that only reads, writes to a shared mapping of that file. If such a write needs disk
 * space and finds none, the kernel raises SIGBUS. So the file gets its blocks at once, and on Btrfs is overwritten in
 * place.
 */
#ifndef COMMON_LMDB_LOCK_FILE_H
#define COMMON_LMDB_LOCK_FILE_H

#include <stdbool.h>
#include <sys/types.h>

/* Creates lock.mdb in `dir` unless it exists; call it before mdb_env_open, which reports all errors. A caller that
 * `is_alone` with the environment also replaces a file whose blocks Btrfs would copy. */
void lmdb_lock_file_prepare(const char *dir, mode_t mode, bool is_alone);

#endif
