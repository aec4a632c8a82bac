/* volume.h - what Linux's sysfs says about the file system on a block device. */
#ifndef COMMON_VOLUME_H
#define COMMON_VOLUME_H

#include <limits.h>
#include <stdbool.h>
#include <sys/types.h>

/* Writes the path that the sysfs entry `name` has if the device holds a file system of this type, such as "ext4".
 * An empty name gives the directory. Returns false if sysfs does not know the device. */
bool volume_sysfs_path(dev_t device, const char *type, const char *name, char path[PATH_MAX]);

/* Returns true only for ext4 that is known to have no journal. */
bool volume_lacks_journal(dev_t device);

#endif
