/* lmdb_lock_file.c - see lmdb_lock_file.h. */
#include "common/files/lmdb_lock_file.h"

#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* These are from the kernel's headers, which a toolchain for musl may lack. */
#define BTRFS_MAGIC  0x9123683eu
#define GET_FLAGS    _IOR('f', 1, long)
#define SET_FLAGS    _IOW('f', 2, long)
#define FLAG_NO_COPY 0x00800000

#define LOCK_FILE_BYTES 8192 /* LMDB's size for its default of 126 readers. */

static bool is_on_btrfs(const char *path)
{
    struct statfs fs;
    return statfs(path, &fs) == 0 && (unsigned)fs.f_type == BTRFS_MAGIC;
}

static bool is_copied_on_write(const char *path)
{
    int flags = 0, fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool is_copied = syscall(SYS_ioctl, fd, GET_FLAGS, &flags) == 0 && !(flags & FLAG_NO_COPY);
    close(fd);
    return is_copied;
}

void lmdb_lock_file_prepare(const char *dir, mode_t mode, bool is_alone)
{
    char path[PATH_MAX];
    if (snprintf(path, sizeof path, "%s/lock.mdb", dir) >= (int)sizeof path)
        return;
    bool is_btrfs = is_on_btrfs(dir);
    if (is_btrfs && is_alone && is_copied_on_write(path))
        (void)unlink(path);
    /* An existing file is not opened, because closing it would drop this process's locks on it. */
    int fd = open(path, O_RDWR | O_CREAT | O_EXCL | O_CLOEXEC, mode);
    if (fd < 0)
        return;
    if (is_btrfs) /* Only an empty file takes the flag. */
        (void)syscall(SYS_ioctl, fd, SET_FLAGS, &(int){FLAG_NO_COPY});
    (void)posix_fallocate(fd, 0, LOCK_FILE_BYTES);
    close(fd);
}
