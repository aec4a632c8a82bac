/*
 * direct_io.h - reading a file past the page cache, which keeps a good copy long after the disk's has rotted.
 * Private to broker/state; any thread; blocks.
 */
#ifndef BROKER_STATE_DIRECT_IO_H
#define BROKER_STATE_DIRECT_IO_H

#include <stddef.h>
#include <stdint.h>

#define DIRECT_IO_BLOCK 4096u

/* A descriptor, or -1 and errno. Where the file system cannot read directly, the cache is asked to forget the file. */
int direct_io_open(int dir_fd, const char *path);
/* `offset` and `len` are multiples of DIRECT_IO_BLOCK. Malloced; NULL unless all of it can be read. Any descriptor. */
uint8_t *direct_io_read(int fd, uint64_t offset, size_t len);

#endif
