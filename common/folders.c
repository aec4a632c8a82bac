/* folders.c - see folders.h. */
#include "common/folders.h"

#include <errno.h>
#include <fcntl.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

/* Without this a power cut may take the new folder, with all that was synced in it. */
static void sync_parent(const char *path)
{
    char parent[PATH_MAX];
    snprintf(parent, sizeof parent, "%s/..", path);
    int fd = open(parent, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (fd < 0)
        return;
    (void)fsync(fd);
    close(fd);
}

int folders_make(char *path, struct err *err)
{
    int rc = 0;
    for (char *p = path + 1; rc == 0 && (p = strchr(p, '/')); p++) {
        *p = '\0';
        if (mkdir(path, 0700) == 0)
            sync_parent(path);
        else if (errno != EEXIST)
            rc = err_set(err, ERR_IO, "cannot make folder %.200s: %s", path, strerror(errno));
        *p = '/';
    }
    return rc;
}
