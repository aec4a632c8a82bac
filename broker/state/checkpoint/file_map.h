/*
 * file_map.h - takes the pages of a mapped file out of this process's resident memory. Any thread.
 *
 * LMDB reads through a map of its file. Each page that it has touched, and its neighbours, count as resident from then
 * on: 80 MiB with a million timers, although the state has all of that in its own tables. Released pages stay in the
 * kernel's cache while there is room, and come back when they are read.
 */
#ifndef BROKER_STATE_FILE_MAP_H
#define BROKER_STATE_FILE_MAP_H

#include <stdint.h>

struct file_map {
    uintptr_t begin, end;
};

/* The shared, read-only map that holds this address; LMDB does not tell where its map is. Empty when there is none,
 * or no /proc. */
struct file_map file_map_around(const void *address);
/* While the map exists. Others may be reading it. */
void file_map_release_pages(struct file_map map);

#endif
