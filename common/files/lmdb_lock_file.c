/* lmdb_lock_file.c - see lmdb_lock_file.h. */
#include "common/files/lmdb_lock_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <unistd.h>

#include "common/files/btrfs.h"

#define LOCK_FILE_BYTES 8192 /* LMDB's size for its default of 126 readers. */

void lmdb_lock_file_prepare(const char *dir, mode_t mode, bool is_alone)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/lock.mdb", dir) >= (int)sizeof path)
        return;
    if (is_alone && btrfs_copies_on_write(path))
        (void)unlink(path);
    /* An existing file is not opened, because closing it would drop this process's locks on it. */
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return;
    btrfs_disable_copy_on_write(fd);
    (void)posix_fallocate(fd, 0, LOCK_FILE_BYTES);
    close(fd);
}
