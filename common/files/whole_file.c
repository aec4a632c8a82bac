/* whole_file.c - see whole_file.h. */
#include "common/files/whole_file.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files/parent.h"

static int failed(struct err *err)
{
    return err_set(err, ERR_IO, "%s", strerror(errno));
}

/* ---- reading ---- */

static int read_opened(int fd, size_t max_bytes, struct buf **out, struct err *err)
{
    struct stat st;
    if (fstat(fd, &st) != 0)
        return failed(err);
    if (!S_ISREG(st.st_mode))
        return err_set(err, ERR_INVALID, "it is not a regular file");
    if ((uint64_t)st.st_size > max_bytes)
        return err_set(err, ERR_TOO_LARGE, "it has more than %zu bytes", max_bytes);
    struct buf *b = buf_new((size_t)st.st_size);
    ssize_t n;
    while ((n = read(fd, b->data + b->len, (size_t)st.st_size - b->len)) > 0)
        b->len += (uint32_t)n;
    int rc = n < 0 ? failed(err) : 0;
    if (rc == 0)
        *out = b;
    else
        buf_unref(b);
    return rc;
}

int whole_file_read(const char *path, size_t max_bytes, struct buf **out, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC | O_NONBLOCK); /* a FIFO would not open without a writer */
    if (fd < 0)
        return err_set(err, errno == ENOENT ? ERR_NOT_FOUND : ERR_IO, "%s", strerror(errno));
    int rc = read_opened(fd, max_bytes, out, err);
    close(fd);
    return rc;
}

/* ---- replacing ---- */

static int write_and_sync(int fd, const struct buf *bytes, struct err *err)
{
    for (size_t done = 0; done < bytes->len;) {
        ssize_t n = write(fd, bytes->data + done, bytes->len - done);
        if (n < 0 && errno != EINTR)
            return failed(err);
        done += n > 0 ? (size_t)n : 0;
    }
    return fsync(fd) == 0 ? 0 : failed(err);
}

/* EINVAL: this file system cannot sync directories. */
int whole_file_sync_name(const char *path, struct err *err)
{
    char copy[PATH_MAX];
    int fd = open(parent_name(path, copy), O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return failed(err);
    int rc = fsync(fd) == 0 || errno == EINVAL ? 0 : failed(err);
    close(fd);
    return rc;
}

int whole_file_swap(const char *path, const struct buf *bytes, mode_t mode, struct err *err)
{
    char beside[PATH_MAX];
    if (snprintf(beside, sizeof beside, "%s.new", path) >= (int)sizeof beside)
        return err_set(err, ERR_IO, "%s", strerror(ENAMETOOLONG));
    /* A file that is there already would keep its owner and mode, and a secret might be written into it. */
    bool private = (mode & (S_IRWXG | S_IRWXO)) == 0;
    if (private)
        (void)unlink(beside);
    int fd = open(beside, O_WRONLY | O_CREAT | (private ? O_EXCL : O_TRUNC) | O_CLOEXEC | O_NOFOLLOW, mode);
    if (fd < 0)
        return failed(err);
    int rc = write_and_sync(fd, bytes, err);
    close(fd);
    if (rc == 0 && rename(beside, path) != 0)
        rc = failed(err);
    if (rc != 0)
        (void)unlink(beside);
    return rc;
}

bool whole_file_commit(int fd, const char *temporary, const char *path)
{
    return fsync(fd) == 0 && rename(temporary, path) == 0 && whole_file_sync_name(path, NULL) == 0;
}

int whole_file_replace(const char *path, const struct buf *bytes, mode_t mode, struct err *err)
{
    int rc = whole_file_swap(path, bytes, mode, err);
    return rc != 0 ? rc : whole_file_sync_name(path, err);
}
