/* folders.h - makes folders that only their owner may enter. Waits for the disk. */
#ifndef COMMON_FOLDERS_H
#define COMMON_FOLDERS_H

#include "common/err.h"

/* Make every folder of the path, up to its last '/'. The path is changed meanwhile, and as it was afterwards. */
int folders_make(char *path, struct err *err) MUSTCHECK;

#endif
