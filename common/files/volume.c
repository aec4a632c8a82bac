/* volume.c - see volume.h. */
#include "common/files/volume.h"

#include <stdio.h>
#include <string.h>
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
