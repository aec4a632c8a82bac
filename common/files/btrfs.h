/*
 * btrfs.h - makes Btrfs overwrite a file in place, as other file systems do. Any thread.
 *
 * Otherwise each write needs new blocks, so a file that has its full size still cannot be written on a full disk. Btrfs
 * keeps no checksums of such a file.
 */
#ifndef COMMON_BTRFS_H
#define COMMON_BTRFS_H

#include <stdbool.h>

/* It has an effect only on an empty file, and none on other file systems. */
void btrfs_disable_copy_on_write(int fd);
/* Returns true if the file exists, lies on Btrfs, and is not overwritten in place. It opens and closes the file. */
bool btrfs_copies_on_write(const char *path);
bool btrfs_fd_copies_on_write(int fd);

#endif
