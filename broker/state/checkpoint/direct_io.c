/* direct_io.c - see direct_io.h. */
#include "broker/state/checkpoint/direct_io.h"

#include <errno.h>
#include <fcntl.h>
#include <stdlib.h>
#include <unistd.h>

#include "common/base/ensure.h"
#include "common/base/libc.h"

int direct_io_open(int dir_fd, const char *path)
{
    int fd = openat(dir_fd, path, O_RDONLY | O_CLOEXEC);
    if (fd >= 0 && fcntl(fd, F_SETFL, O_DIRECT) != 0)
        (void)posix_fadvise(fd, 0, 0, POSIX_FADV_DONTNEED);
    return fd;
}

uint8_t *direct_io_read(int fd, uint64_t offset, size_t len)
{
    uint8_t *data = aligned_alloc(DIRECT_IO_BLOCK, len);
    ENSURE(data != NULL);
    ssize_t n = TEMP_FAILURE_RETRY(pread(fd, data, len, (off_t)offset));
    if (n < 0 && errno == EINVAL && fcntl(fd, F_SETFL, 0) == 0) /* a disk with larger blocks */
        n = TEMP_FAILURE_RETRY(pread(fd, data, len, (off_t)offset));
    if (n == (ssize_t)len)
        return data;
    free(data);
    return NULL;
}
