/* libc.h - calls that glibc 2.28 or musl lacks, in a form that builds with every supported C library. Any thread. */
#ifndef COMMON_LIBC_H
#define COMMON_LIBC_H

#include <errno.h>
#include <fcntl.h>
#include <malloc.h>
#include <stdint.h>
#include <sys/stat.h>
#include <sys/syscall.h>
#include <sys/uio.h>
#include <unistd.h>

/* These tune glibc's allocator. That of musl has no arenas, and returns free pages by itself. */
#ifndef __GLIBC__
#define mallopt(parameter, value) ((void)(value))
#define malloc_trim(pad)          ((void)(pad))
#endif

#ifndef ALLPERMS
#define ALLPERMS 07777
#endif

#ifndef S_BLKSIZE
#define S_BLKSIZE 512
#endif

#ifndef TEMP_FAILURE_RETRY
#define TEMP_FAILURE_RETRY(call)               \
    __extension__({                            \
        long result_;                          \
        do                                     \
            result_ = (call);                  \
        while (result_ < 0 && errno == EINTR); \
        result_;                               \
    })
#endif

/* Returns the kernel's id of the calling thread, as gettid(2) does. */
static inline pid_t libc_thread_id(void)
{
    return (pid_t)syscall(SYS_gettid);
}

/* Reads as pread(2) does, but only from the page cache: it fails or stops early where it would wait for the disk. */
static inline ssize_t libc_pread_nowait(int fd, void *data, size_t len, uint64_t offset)
{
    const long rwf_nowait = 8;
    struct iovec iov = {data, len};
    return syscall(SYS_preadv2, (long)fd, &iov, 1L, (long)offset, 0L, rwf_nowait);
}

/* Returns the id of the mount that holds `path`, or 0 on an error and before Linux 5.8. From Linux 6.8 on, an id is
 * never used again. */
static inline uint64_t libc_mount_id(const char *path)
{
    const long statx_mnt_id = 0x1000, statx_mnt_id_unique = 0x4000;
    /* This is the kernel's struct statx, whose stx_mnt_id older headers lack. */
    struct {
        uint64_t before[18], mount_id, after[13];
    } status = {0};
    long rc = syscall(SYS_statx, (long)AT_FDCWD, path, 0L, statx_mnt_id | statx_mnt_id_unique, &status);
    return rc == 0 ? status.mount_id : 0;
}

#endif
