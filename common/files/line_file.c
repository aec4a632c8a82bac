/* line_file.c - see line_file.h. */
#include "common/files/line_file.h"

#include <errno.h>
#include <fcntl.h>
#include <unistd.h>

static bool write_all(int fd, struct str bytes)
{
    for (size_t done = 0; done < bytes.len;) {
        ssize_t len = write(fd, bytes.p + done, bytes.len - done);
        if (len < 0)
            return false;
        done += (size_t)len;
    }
    return true;
}

static bool end_torn_line(int fd, off_t size)
{
    char last;
    return size == 0 || (pread(fd, &last, 1, size - 1) == 1 && (last == '\n' || write_all(fd, STR("...\n"))));
}

int line_file_append(int dir, const char *name, struct str lines, bool sync, off_t *size, struct err *err)
{
    int fd = openat(dir, name, O_RDWR | O_APPEND | O_CREAT | O_CLOEXEC | O_NOFOLLOW, 0600);
    if (fd < 0)
        return err_set(err, ERR_IO, "cannot open %s: %s", name, strerror(errno));
    off_t before = lseek(fd, 0, SEEK_END);
    bool stored = end_torn_line(fd, before) && write_all(fd, lines) &&
                  (!sync || (fdatasync(fd) == 0 && (fsync(dir) == 0 || errno == EINVAL)));
    int rc = stored ? 0 : err_set(err, ERR_IO, "cannot write %s: %s", name, strerror(errno));
    if (!stored)
        (void)!ftruncate(fd, before);
    *size = lseek(fd, 0, SEEK_END);
    close(fd);
    return rc;
}
