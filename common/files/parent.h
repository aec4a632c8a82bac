/* parent.h - names the folder that holds a path. */
#ifndef COMMON_PARENT_H
#define COMMON_PARENT_H

#include <limits.h>

/* Returns what dirname(3) does, but leaves `path` unchanged. The result is a constant or lies in `buffer`. The caller
 * ensures that the path is shorter than PATH_MAX. Any thread may call it. */
const char *parent_name(const char *path, char buffer[static PATH_MAX]);

#endif
