/* file_map.c - see file_map.h. */
#include "broker/state/checkpoint/file_map.h"

#include <inttypes.h>
#include <stdio.h>
#include <string.h>
#include <sys/mman.h>

struct file_map file_map_around(const void *address)
{
    struct file_map found = {0}, map;
    char access[5];
    FILE *maps = fopen("/proc/self/maps", "re");
    if (!maps)
        return found;
    /* Only "r--s": a private map would lose its contents with its pages. */
    while (fscanf(maps, "%" SCNxPTR "-%" SCNxPTR " %4s%*[^\n]", &map.begin, &map.end, access) == 3)
        if (map.begin <= (uintptr_t)address && (uintptr_t)address < map.end && strcmp(access, "r--s") == 0)
            found = map;
    fclose(maps);
    return found;
}

void file_map_release_pages(struct file_map map)
{
    (void)madvise((void *)map.begin, map.end - map.begin, MADV_DONTNEED);
}
