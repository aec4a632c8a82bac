/* folders.c - see folders.h. */
#include "common/files/folders.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdbool.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/files/parent.h"

/* EINVAL is no failure: that file system cannot sync directories. */
static int sync_with(int (*sync_fd)(int), const char *path)
{
    int fd = open(path, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return -1;
    int rc = sync_fd(fd) == 0 || errno == EINVAL ? 0 : -1, cause = errno;
    close(fd);
    errno = cause;
    return rc;
}

int folder_make(const char *path, mode_t mode)
{
    bool made = mkdir(path, mode) == 0;
    if (!made && errno != EEXIST)
        return -1;
    char copy[PATH_MAX]; /* mkdir has refused a longer path */
    const char *parent = parent_name(path, copy);
    if (!made && access(parent, W_OK) != 0)
        return 0; /* no process of this user has made it */
    if (sync_with(fsync, parent) == 0)
        return 0;
    if (errno != EACCES)
        return -1;
    /* The parent may be written but not read, so only a sync of the whole file system reaches it. That is too slow to
     * repeat for a folder that exists. */
    return made ? sync_with(syncfs, path) : 0;
}

int folders_make_with_mode(char *path, mode_t mode, struct err *err)
{
    int rc = 0;
    for (char *p = path + (*path != '\0'); rc == 0 && (p = strchr(p, '/')); p++) {
        *p = '\0';
        if (folder_make(path, mode) != 0)
            rc = err_set(err, ERR_IO, "cannot make folder %.200s: %s", path, strerror(errno));
        *p = '/';
    }
    return rc;
}

int folders_make(char *path, struct err *err)
{
    return folders_make_with_mode(path, 0700, err);
}
