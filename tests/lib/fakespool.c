/* fakespool.c - see fakespool.h. Each function makes the calls that client/spool/store/disk.c makes. */
#include "tests/lib/fakespool.h"

#include <stdio.h>

#include "common/base/ensure.h"

static struct fakedisk *fake_of(struct spool_disk *d)
{
    return ((struct fakespool *)d)->fake;
}

static struct disk *disk_of(struct spool_disk *d)
{
    return fakedisk_disk(fake_of(d));
}

#define CALL(d, op, ...) disk_of(d)->ops->op(disk_of(d), __VA_ARGS__)

/* `rc`: a count, or -errno. */
static int outcome(int64_t rc, const char *path, struct err *err)
{
    int code = rc == -ENOENT        ? ERR_NOT_FOUND
               : rc == -EWOULDBLOCK ? ERR_LOCKED
               : disk_is_full(rc)   ? ERR_NO_SPACE
                                    : ERR_IO;
    return rc >= 0 ? 0 : err_set(err, code, "%s: errno %d", path, (int)-rc);
}

static int make_dir(struct spool_disk *d, const char *path, struct err *err)
{
    int rc = CALL(d, mkdir, path);
    return outcome(rc != 0 ? rc : CALL(d, sync_dir, "."), path, err);
}

static int lock_dir(struct spool_disk *d, const char *path, int *lock, struct err *err)
{
    return outcome(*lock = CALL(d, lock, "lock"), path, err);
}

static void unlock(struct spool_disk *d, int lock)
{
    CALL(d, close, lock);
}

static int sync_dir(struct spool_disk *d, const char *path, struct err *err)
{
    return outcome(CALL(d, sync_dir, path), path, err);
}

struct listing {
    const struct fakedisk *fake;
    const char *dir;
    spool_entry_fn each;
    void *arg;
};

static void on_name(void *arg, const char *name)
{
    const struct listing *l = arg;
    char path[SPOOL_PATH_MAX];
    snprintf(path, sizeof path, "%s/%s", l->dir, name);
    int64_t bytes = fakedisk_file_size(l->fake, path);
    l->each(l->arg, name, bytes > 0 ? (uint64_t)bytes : 0);
}

static int list(struct spool_disk *d, const char *path, spool_entry_fn each, void *arg, struct err *err)
{
    struct listing l = {fake_of(d), path, each, arg};
    return outcome(CALL(d, list, path, on_name, &l), path, err);
}

static int read_at(struct spool_disk *d, const char *path, uint64_t offset, void *out, size_t *len,
                   struct err *err)
{
    int fd = CALL(d, open, path, false);
    int64_t rc = fd < 0 ? fd : CALL(d, pread, fd, out, *len, offset);
    *len = rc > 0 ? (size_t)rc : 0;
    CALL(d, close, fd);
    return outcome(rc, path, err);
}

static int write_at(struct spool_disk *d, const char *path, uint64_t offset, struct str bytes, unsigned flags,
                    struct err *err)
{
    struct iovec iov = {(void *)(uintptr_t)bytes.p, bytes.len};
    int fd = CALL(d, open, path, flags & SPOOL_CREATE);
    int64_t rc = fd;
    if (rc >= 0 && flags & SPOOL_CREATE)
        rc = CALL(d, truncate, fd, 0);
    if (rc >= 0 && bytes.len > 0)
        rc = CALL(d, pwritev, fd, &iov, 1, offset);
    if (rc >= 0 && flags & SPOOL_SYNC)
        rc = CALL(d, fdatasync, fd);
    CALL(d, close, fd);
    return outcome(rc, path, err);
}

static int rename_file(struct spool_disk *d, const char *path, const char *to, struct err *err)
{
    return outcome(CALL(d, rename, path, to), path, err);
}

static int remove_file(struct spool_disk *d, const char *path, struct err *err)
{
    return outcome(CALL(d, unlink, path), path, err);
}

struct fakespool fakespool_new(const char *slot)
{
    struct fakespool s = {
        {make_dir, lock_dir, unlock, sync_dir, list, read_at, write_at, rename_file, remove_file, NULL},
        fakedisk_new()};
    ENSURE(make_dir(&s.door, slot, NULL) == 0);
    return s;
}
