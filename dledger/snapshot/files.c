/* files.c - see files.h. */
#include "dledger/snapshot/files.h"

#include <errno.h>
#include <fcntl.h>
#include <ftw.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/clock.h"
#include "common/base/crc.h"
#include "common/base/libc.h"
#include "common/base/mem.h"
#include "common/files/folders.h"

#define BLOCK        4096u
#define NAP_MS       20u /* a job that is to end is found asleep for so long at most */
#define TREE_FDS_MAX 16

int file_failed(const char *path, const char *what, struct err *err)
{
    int code = errno == ENOENT ? ERR_NOT_FOUND : errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    return err_set(err, code, "%s: %s: %s", path, what, strerror(errno));
}

int pace_take(struct pace *p, uint64_t bytes)
{
    if (p->begun_ms == 0)
        p->begun_ms = clock_mono_ms();
    p->bytes += bytes;
    uint64_t due_ms = p->begun_ms + (p->bytes_per_s ? p->bytes * 1000 / p->bytes_per_s : 0);
    for (;;) {
        uint64_t now_ms = clock_mono_ms();
        if (p->stop && atomic_load(p->stop))
            return ERR_CLOSED;
        if (now_ms >= due_ms)
            return 0;
        usleep((useconds_t)(due_ms - now_ms < NAP_MS ? due_ms - now_ms : NAP_MS) * 1000);
    }
}

/* ---- reading, a piece at a time ---- */

/* Call fn for each piece of the first `bytes` bytes. */
static int each_piece(int fd, const char *path, uint64_t bytes, struct pace *pace,
                      int (*fn)(void *arg, const uint8_t *data, size_t len), void *arg, struct err *err)
{
    uint8_t *data = mem_resize(NULL, FILES_PIECE_MAX, 1);
    int rc = 0;
    while (rc == 0 && bytes > 0) {
        size_t want = bytes < FILES_PIECE_MAX ? (size_t)bytes : FILES_PIECE_MAX;
        ssize_t n = read(fd, data, want);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            rc = file_failed(path, "read", err);
        if (n <= 0)
            break;
        if (pace_take(pace, (uint64_t)n) != 0) {
            rc = err_set(err, ERR_CLOSED, "%s: ended half-way", path);
            break;
        }
        bytes -= (uint64_t)n;
        rc = fn(arg, data, (size_t)n);
    }
    free(data);
    return rc;
}

struct sum {
    uint64_t size;
    uint32_t crc;
};

static int add_sum(void *arg, const uint8_t *data, size_t len)
{
    struct sum *sum = arg;
    sum->size += len;
    sum->crc = crc32c(sum->crc, data, len);
    return 0;
}

int file_sum_more(const char *path, uint64_t bytes, uint64_t *size, uint32_t *crc, struct pace *pace,
                  struct err *err)
{
    struct sum sum = {*size, *crc};
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(path, "open", err);
    int rc = lseek(fd, (off_t)*size, SEEK_SET) < 0 ? file_failed(path, "lseek", err)
                                                   : each_piece(fd, path, bytes, pace, add_sum, &sum, err);
    close(fd);
    *size = sum.size;
    *crc = sum.crc;
    return rc;
}

int file_sync(const char *path, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(path, "open", err);
    int rc = fsync(fd) != 0 ? file_failed(path, "fsync", err) : 0;
    close(fd);
    return rc;
}

int file_sum(const char *path, uint64_t *size, uint32_t *crc, struct pace *pace, struct err *err)
{
    *size = *crc = 0;
    int rc = pace->temporary ? 0 : file_sync(path, err);
    return rc != 0 ? rc : file_sum_more(path, UINT64_MAX, size, crc, pace, err);
}

int file_read_at(const char *path, uint64_t offset, void *data, size_t len, struct err *err)
{
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(path, "open", err);
    ssize_t n = pread(fd, data, len, (off_t)offset);
    int rc = n < 0 ? file_failed(path, "read", err) : 0;
    close(fd);
    return rc == 0 && (size_t)n < len ? err_set(err, ERR_NOT_FOUND, "%s: is cut short", path) : rc;
}

/* ---- copying ---- */

struct target {
    const char *path;
    int fd;
    uint64_t size;
    struct err *err;
};

int file_write(int fd, const char *path, const void *data, size_t len, struct err *err)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = write(fd, (const char *)data + done, len - done);
        if (n < 0 && errno != EINTR)
            return file_failed(path, "write", err);
        done += n > 0 ? (size_t)n : 0;
    }
    return 0;
}

static int put(void *arg, const uint8_t *data, size_t len)
{
    struct target *t = arg;
    t->size += len;
    return file_write(t->fd, t->path, data, len, t->err);
}

static int copy_open(int fd, const char *from, const char *to, uint64_t bytes, struct pace *pace,
                     struct err *err)
{
    struct target t = {to, open(to, O_WRONLY | O_CREAT | O_TRUNC | O_CLOEXEC, 0644), 0, err};
    if (t.fd < 0)
        return file_failed(to, "create", err);
    int rc = each_piece(fd, from, bytes, pace, put, &t, err);
    if (rc == 0 && ftruncate(t.fd, (off_t)((t.size + BLOCK - 1) / BLOCK * BLOCK)) != 0)
        rc = file_failed(to, "ftruncate", err);
    if (rc == 0 && !pace->temporary && fsync(t.fd) != 0)
        rc = file_failed(to, "fsync", err);
    close(t.fd);
    return rc;
}

int file_copy(const char *from, const char *to, uint64_t bytes, struct pace *pace, struct err *err)
{
    int fd = open(from, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return file_failed(from, "open", err);
    int rc = copy_open(fd, from, to, bytes, pace, err);
    close(fd);
    return rc;
}

int file_link(const char *from, const char *to, struct pace *pace, struct err *err)
{
    if (link(from, to) == 0)
        return 0;
    return errno == ENOENT ? file_failed(from, "link", err) : file_copy(from, to, UINT64_MAX, pace, err);
}

/* ---- directories ---- */

void path_join(char path[FILES_PATH_MAX], const char *dir, const char *name)
{
    int len = snprintf(path, FILES_PATH_MAX, "%s/%s", dir, name);
    ENSURE(len > 0 && len < (int)FILES_PATH_MAX);
}

bool file_exists(const char *path)
{
    return access(path, F_OK) == 0;
}

int dir_make(const char *path, struct err *err)
{
    return folder_make(path, 0755) != 0 ? file_failed(path, "mkdir", err) : 0;
}

int dir_sync(const char *path, struct err *err)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    int rc = fd < 0 || fsync(fd) != 0 ? file_failed(path, "fsync", err) : 0;
    if (fd >= 0)
        close(fd);
    return rc;
}

static int remove_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)st, (void)type, (void)where;
    return remove(path);
}

int dir_remove(const char *path, struct err *err)
{
    if (nftw(path, remove_one, TREE_FDS_MAX, FTW_DEPTH | FTW_PHYS) != 0 && errno != ENOENT)
        return file_failed(path, "remove", err);
    return 0;
}

static _Thread_local uint64_t counted_bytes; /* nftw passes no argument to its callback. */

static int count_one(const char *path, const struct stat *st, int type, struct FTW *where)
{
    (void)path, (void)where;
    if (type == FTW_F && st->st_nlink == 1)
        counted_bytes += (uint64_t)st->st_blocks * S_BLKSIZE;
    return 0;
}

uint64_t dir_freeable_bytes(const char *path)
{
    counted_bytes = 0;
    (void)nftw(path, count_one, TREE_FDS_MAX, FTW_PHYS);
    return counted_bytes;
}
