/* version.c - prints a program's name, version and commit; see version.h. */
#include "common/base/version.h"

#include <stdio.h>

__attribute__((weak)) const char version_commit[] = "unknown";

int version_print(const char *program)
{
    printf("%s " LEDGERMQ_VERSION " (commit %s)\n", program, version_commit);
    return 0;
}
