/* volume.c - see volume.h. */
#include "common/files/volume.h"

#include <stdio.h>
#include <string.h>
#include <sys/statvfs.h>
#include <sys/sysmacros.h>
#include <unistd.h>

bool volume_sysfs_path(dev_t device, const char *type, const char *name, char path[PATH_MAX])
{
    char target[PATH_MAX] = "";
    snprintf(path, PATH_MAX, "/sys/dev/block/%u:%u", major(device), minor(device));
    const char *slash = readlink(path, target, sizeof target - 1) > 0 ? strrchr(target, '/') : NULL;
    return slash && snprintf(path, PATH_MAX, "/sys/fs/%s/%s/%s", type, slash + 1, name) < PATH_MAX;
}

bool volume_lacks_journal(dev_t device)
{
    char path[PATH_MAX], task[16];
    FILE *file = volume_sysfs_path(device, "ext4", "journal_task", path) ? fopen(path, "re") : NULL;
    if (!file)
        return false;
    bool none = fgets(task, sizeof task, file) && strcmp(task, "<none>\n") == 0;
    fclose(file);
    return none;
}

bool volume_space(const char *path, uint64_t *used, uint64_t *available)
{
    struct statvfs st;
    if (statvfs(path, &st) != 0)
        return false;
    *used = st.f_blocks > st.f_bfree ? (uint64_t)(st.f_blocks - st.f_bfree) * st.f_frsize : 0;
    *available = st.f_blocks > 0 ? (uint64_t)st.f_bavail * st.f_frsize : VOLUME_UNSIZED_BYTES;
    return true;
}
