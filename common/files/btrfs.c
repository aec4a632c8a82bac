/* btrfs.c - reads and sets the file attribute that `chattr +C` sets; see btrfs.h. */
#include "common/files/btrfs.h"

#include <fcntl.h>
#include <sys/ioctl.h>
#include <sys/syscall.h>
#include <sys/vfs.h>
#include <unistd.h>

/* These are from the kernel's headers, which a toolchain for musl may lack. */
#define BTRFS_MAGIC  0x9123683eu
#define GET_FLAGS    _IOR('f', 1, long)
#define SET_FLAGS    _IOW('f', 2, long)
#define FLAG_NO_COPY 0x00800000

bool btrfs_fd_copies_on_write(int fd)
{
    struct statfs fs;
    int flags = 0;
    return fstatfs(fd, &fs) == 0 && (unsigned)fs.f_type == BTRFS_MAGIC &&
           syscall(SYS_ioctl, fd, GET_FLAGS, &flags) == 0 && !(flags & FLAG_NO_COPY);
}

void btrfs_disable_copy_on_write(int fd)
{
    if (btrfs_fd_copies_on_write(fd))
        (void)syscall(SYS_ioctl, fd, SET_FLAGS, &(int){FLAG_NO_COPY});
}

bool btrfs_copies_on_write(const char *path)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return false;
    bool copies = btrfs_fd_copies_on_write(fd);
    close(fd);
    return copies;
}
