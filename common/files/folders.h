/*
 * folders.h - makes folders durably. Until its parent is synced, a power cut may take a new folder with all that was
 * synced in it, so nothing else in the product calls mkdir. All functions wait for the disk.
 */
#ifndef COMMON_FOLDERS_H
#define COMMON_FOLDERS_H

#include <sys/types.h>

#include "common/base/err.h"

/* Makes one folder unless it exists, and syncs its parent. It syncs the parent of an existing folder too, because the
 * process that made it may have died before its sync. Returns 0, or -1 and sets errno. */
int folder_make(const char *path, mode_t mode) MUSTCHECK;
/* Does so for every folder of the path, up to its last '/'. The path is changed meanwhile, and restored. ERR_IO. */
int folders_make_with_mode(char *path, mode_t mode, struct err *err) MUSTCHECK;
/* The same for folders that only their owner may enter. */
int folders_make(char *path, struct err *err) MUSTCHECK;

#endif
