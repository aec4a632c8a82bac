/* disk.c - the machine's own disk, see disk.h. */
#include "client/spool/store/disk.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <sys/file.h>
#include <sys/stat.h>
#include <sys/statvfs.h>
#include <unistd.h>

#include "common/files/folders.h"

#define LOCK_TRIES    200u
#define LOCK_PAUSE_US 1000u

static int failed(const char *what, const char *path, struct err *err)
{
    int code = errno == ENOENT ? ERR_NOT_FOUND : errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    return err_set(err, code, "cannot %s %s: %s", what, path, strerror(errno));
}

static int open_failed(const char *path, struct err *err)
{
    bool passes = errno == EMFILE || errno == ENFILE || errno == ENOMEM;
    int rc = failed("open", path, err);
    if (passes && err)
        err->code = ERR_AGAIN;
    return passes ? ERR_AGAIN : rc;
}

static int sync_dir(struct spool_disk *d, const char *path, struct err *err)
{
    (void)d;
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return open_failed(path, err);
    int rc = fsync(fd) == 0 ? 0 : failed("sync", path, err);
    close(fd);
    return rc;
}

static int make_dir(struct spool_disk *d, const char *path, struct err *err)
{
    (void)d;
    return folder_make(path, 0700) == 0 ? 0 : failed("make the directory", path, err);
}

/* An owner's lock is exclusive. A shared one is that of spool_has_owner, and is gone in a moment: a program that
 * starts just then must still get its old slot, or its new messages might overtake those in it. */
static bool take_lock(int fd)
{
    for (uint32_t i = 0; i < LOCK_TRIES; i++) {
        if (flock(fd, LOCK_EX | LOCK_NB) == 0)
            return true;
        if (errno != EWOULDBLOCK || flock(fd, LOCK_SH | LOCK_NB) != 0)
            return false;
        flock(fd, LOCK_UN);
        usleep(LOCK_PAUSE_US);
    }
    errno = EWOULDBLOCK;
    return false;
}

int spool_has_owner(const char *path, bool *owned, struct err *err)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return open_failed(path, err);
    *owned = flock(fd, LOCK_SH | LOCK_NB) != 0;
    int rc = *owned && errno != EWOULDBLOCK ? failed("lock", path, err) : 0;
    close(fd);
    return rc;
}

static int lock_dir(struct spool_disk *d, const char *path, int *lock, struct err *err)
{
    (void)d;
    *lock = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (*lock < 0)
        return open_failed(path, err);
    if (take_lock(*lock))
        return 0;
    int rc = errno == EWOULDBLOCK ? err_set(err, ERR_LOCKED, "%s is in use by another client", path)
                                  : failed("lock", path, err);
    close(*lock);
    return rc;
}

static void unlock(struct spool_disk *d, int lock)
{
    (void)d;
    close(lock);
}

static int list(struct spool_disk *d, const char *path, spool_entry_fn each, void *arg, struct err *err)
{
    (void)d;
    DIR *dir = opendir(path);
    if (!dir)
        return failed("list", path, err);
    int rc = 0;
    for (struct dirent *entry; rc == 0 && (errno = 0, entry = readdir(dir));) {
        struct stat st;
        if (fstatat(dirfd(dir), entry->d_name, &st, 0) == 0)
            each(arg, entry->d_name, (uint64_t)st.st_size);
        else if (errno != ENOENT) /* else its owner has just removed it */
            rc = failed("look at a file in", path, err);
    }
    if (rc == 0 && errno != 0)
        rc = failed("list", path, err);
    closedir(dir);
    return rc;
}

static int read_at(struct spool_disk *d, const char *path, uint64_t offset, void *out, size_t *len,
                   struct err *err)
{
    (void)d;
    size_t wanted = *len;
    *len = 0;
    int fd = open(path, O_RDONLY | O_CLOEXEC);
    if (fd < 0)
        return open_failed(path, err);
    ssize_t n = 0;
    while (*len < wanted && (n = pread(fd, (char *)out + *len, wanted - *len, (off_t)(offset + *len))) > 0)
        *len += (size_t)n;
    int rc = n < 0 ? failed("read", path, err) : 0;
    close(fd);
    return rc;
}

static int write_at(struct spool_disk *d, const char *path, uint64_t offset, struct str bytes, unsigned flags,
                    struct err *err)
{
    (void)d;
    int fd = open(path, O_WRONLY | O_CLOEXEC | (flags & SPOOL_CREATE ? O_CREAT | O_TRUNC : 0), 0600);
    if (fd < 0)
        return open_failed(path, err);
    size_t at = 0;
    for (ssize_t n;
         at < bytes.len && (n = pwrite(fd, bytes.p + at, bytes.len - at, (off_t)(offset + at))) > 0;)
        at += (size_t)n;
    int rc = at < bytes.len ? failed("write", path, err) : 0;
    if (rc == 0 && flags & SPOOL_SYNC && fdatasync(fd) != 0)
        rc = failed("sync", path, err);
    close(fd);
    return rc;
}

static int rename_file(struct spool_disk *d, const char *path, const char *to, struct err *err)
{
    (void)d;
    return rename(path, to) == 0 ? 0 : failed("rename", path, err);
}

static int remove_file(struct spool_disk *d, const char *path, struct err *err)
{
    (void)d;
    return unlink(path) == 0 ? 0 : failed("remove", path, err);
}

static uint64_t free_bytes(struct spool_disk *d, const char *path)
{
    (void)d;
    struct statvfs st;
    return statvfs(path, &st) == 0 && st.f_blocks > 0 ? (uint64_t)st.f_bavail * st.f_frsize : UINT64_MAX;
}

struct spool_disk *spool_real_disk(void)
{
    static struct spool_disk real = {make_dir, lock_dir, unlock,      sync_dir,    list,
                                     read_at,  write_at, rename_file, remove_file, free_bytes};
    return &real;
}
