/* volume.h - what Linux says about a file system: its space, and its entries in sysfs. */
#ifndef COMMON_VOLUME_H
#define COMMON_VOLUME_H

#include <limits.h>
#include <stdbool.h>
#include <stdint.h>
#include <sys/types.h>

/* Writes the path that the sysfs entry `name` has if the device holds a file system of this type, such as "ext4".
 * An empty name gives the directory. Returns false if sysfs does not know the device. */
bool volume_sysfs_path(dev_t device, const char *type, const char *name, char path[PATH_MAX]);

/* Returns true only for ext4 that is known to have no journal. */
bool volume_lacks_journal(dev_t device);

/* A file system that reports no size, as some FUSE and network ones do, counts as empty with this much room. */
#define VOLUME_UNSIZED_BYTES (UINT64_C(1) << 50)

/* Measures the file system of `path`, in bytes. Returns false and sets errno if that fails. */
bool volume_space(const char *path, uint64_t *used, uint64_t *available);

#endif
