/* parent.c - see parent.h. This file must not include <string.h>: before musl 1.2.5, that header declares basename(),
 * which in C23 conflicts with the declaration in <libgen.h>. */
#include "common/files/parent.h"

#include <libgen.h>
#include <stdio.h>

const char *parent_name(const char *path, char buffer[static PATH_MAX])
{
    snprintf(buffer, PATH_MAX, "%s", path);
    return dirname(buffer);
}
