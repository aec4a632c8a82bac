/* target.c - writes a backup's directory durably; see target.h. */
#include "dledger/snapshot/target.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <string.h>
#include <sys/file.h>
#include <unistd.h>

#include "common/base/mem.h"
#include "common/files/folders.h"

#define UNSYNCED_MAX 8u /* A file is synced so many files later, when the disk has had time to write it. */

struct target {
    char dir[FILES_PATH_MAX];
    int fd, manifest_fd;
    bool made_dir, claimed, finished;
    int unsynced[UNSYNCED_MAX]; /* -1: free */
    uint32_t files;
};

static int remove_files(const struct target *t, struct err *err)
{
    char log[FILES_PATH_MAX], state[FILES_PATH_MAX];
    path_join(log, t->dir, "log");
    path_join(state, t->dir, "state");
    int rc = dir_remove(log, err);
    rc = rc != 0 ? rc : dir_remove(state, err);
    return rc != 0 ? rc : dir_sync(t->dir, err);
}

static bool may_stay(const char *name, bool interrupted)
{
    struct str s = str_of(name);
    return str_is(s, ".") || str_is(s, "..") || str_is(s, "lost+found") ||
           (interrupted && (str_is(s, SNAPSHOT_PART) || str_is(s, "log") || str_is(s, "state")));
}

static int check_is_free(const struct target *t, struct err *err)
{
    if (faccessat(t->fd, SNAPSHOT_MANIFEST, F_OK, 0) == 0)
        return err_set(err, ERR_EXISTS, "%s holds a backup already, which is never overwritten", t->dir);
    bool interrupted = faccessat(t->fd, SNAPSHOT_PART, F_OK, 0) == 0;
    DIR *d = opendir(t->dir);
    if (!d)
        return file_failed(t->dir, "open", err);
    int rc = 0;
    for (struct dirent *e; rc == 0 && (e = readdir(d));)
        if (!may_stay(e->d_name, interrupted))
            rc = err_set(err, ERR_EXISTS, "%s is not empty: name a new or an empty directory", t->dir);
    closedir(d);
    return rc;
}

static int lock(struct target *t, struct err *err)
{
    bool is_new = !file_exists(t->dir);
    if (folder_make(t->dir, 0700) != 0)
        return file_failed(t->dir, "mkdir", err);
    t->fd = open(t->dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (t->fd < 0)
        return file_failed(t->dir, "open as a directory", err);
    /* Some network file systems cannot lock a directory. That is no reason to refuse a backup. */
    if (flock(t->fd, LOCK_EX | LOCK_NB) != 0 && errno == EWOULDBLOCK)
        return err_set(err, ERR_LOCKED, "another process is writing a backup to %s", t->dir);
    t->made_dir = is_new;
    return 0;
}

static int claim(struct target *t, struct err *err)
{
    t->manifest_fd =
        openat(t->fd, SNAPSHOT_PART, O_WRONLY | O_CREAT | O_TRUNC | O_NOFOLLOW | O_CLOEXEC, 0600);
    if (t->manifest_fd < 0)
        return file_failed(t->dir, "create " SNAPSHOT_PART, err);
    t->claimed = true;
    int rc = remove_files(t, err); /* This also syncs the name of manifest.part. */
    for (size_t i = 0; rc == 0 && i < SNAPSHOT_DIRS; i++) {
        char path[FILES_PATH_MAX];
        path_join(path, t->dir, snapshot_dirs[i]);
        if (folder_make(path, 0700) != 0)
            rc = file_failed(path, "mkdir", err);
    }
    return rc;
}

int target_open(const char *dir, struct target **out, struct err *err)
{
    int rc = snapshot_check_dir_name(dir, err);
    if (rc != 0)
        return rc;
    struct target *t = mem_new(1, sizeof *t);
    snprintf(t->dir, sizeof t->dir, "%s", dir);
    t->fd = t->manifest_fd = -1;
    for (size_t i = 0; i < UNSYNCED_MAX; i++)
        t->unsynced[i] = -1;
    rc = lock(t, err);
    rc = rc != 0 ? rc : check_is_free(t, err);
    rc = rc != 0 ? rc : claim(t, err);
    if (rc != 0)
        target_close(t);
    else
        *out = t;
    return rc;
}

int target_fd(const struct target *t)
{
    return t->fd;
}

static int sync_and_close(const struct target *t, int *fd, struct err *err)
{
    if (*fd < 0)
        return 0;
    int rc = fsync(*fd) != 0 ? file_failed(t->dir, "fsync", err) : 0;
    close(*fd);
    *fd = -1;
    return rc;
}

int target_create(struct target *t, const char *path, int *fd, struct err *err)
{
    char full[FILES_PATH_MAX];
    int *slot = &t->unsynced[t->files++ % UNSYNCED_MAX];
    int rc = sync_and_close(t, slot, err);
    if (rc != 0)
        return rc;
    path_join(full, t->dir, path);
    *fd = *slot = openat(t->fd, path, O_WRONLY | O_CREAT | O_EXCL | O_CLOEXEC, 0600);
    return *fd < 0 ? file_failed(full, "create", err) : 0;
}

int target_finish(struct target *t, struct str manifest, struct err *err)
{
    int rc = file_write(t->manifest_fd, t->dir, manifest.p, manifest.len, err);
    for (size_t i = 0; rc == 0 && i < UNSYNCED_MAX; i++)
        rc = sync_and_close(t, &t->unsynced[i], err);
    rc = rc != 0 ? rc : sync_and_close(t, &t->manifest_fd, err);
    rc = rc != 0 ? rc : snapshot_sync_names(t->dir, err);
    if (rc != 0)
        return rc;
    if (renameat(t->fd, SNAPSHOT_PART, t->fd, SNAPSHOT_MANIFEST) != 0)
        return file_failed(t->dir, "rename " SNAPSHOT_PART, err);
    t->finished = true;
    return dir_sync(t->dir, err);
}

void target_close(struct target *t)
{
    if (!t)
        return;
    for (size_t i = 0; i < UNSYNCED_MAX; i++)
        if (t->unsynced[i] >= 0)
            close(t->unsynced[i]);
    if (t->manifest_fd >= 0)
        close(t->manifest_fd);
    if (t->claimed && !t->finished && remove_files(t, NULL) == 0)
        (void)unlinkat(t->fd, SNAPSHOT_PART, 0);
    if (t->made_dir && !t->finished)
        (void)rmdir(t->dir);
    if (t->fd >= 0)
        close(t->fd);
    free(t);
}
