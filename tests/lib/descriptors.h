/*
 * descriptors.h - how many descriptors this process has open. What a test opened must be closed at its end: no
 * sanitizer looks for those that are not, and a server that loses one with each client stops after some thousands.
 */
#ifndef TESTS_LIB_DESCRIPTORS_H
#define TESTS_LIB_DESCRIPTORS_H

#include <dirent.h>

#include "common/base/ensure.h"

static inline int descriptors_open(void)
{
    int count = 0;
    DIR *dir = opendir("/proc/self/fd");
    ENSURE(dir);
    while (readdir(dir))
        count++;
    closedir(dir);
    return count;
}

#endif
