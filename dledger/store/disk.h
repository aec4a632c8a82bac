/*
 * disk.h - the system calls the store makes, as a table, so that tests can make them fail and the simulator has a disk
 * of its own.
 *
 * All calls block and are made on worker threads, except at open and `pread_nowait`. Each returns 0 or a
 * count, or -errno. A path is relative to the disk's root directory.
 */
#ifndef DLEDGER_STORE_DISK_H
#define DLEDGER_STORE_DISK_H

#include <errno.h>
#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>
#include <sys/uio.h>

struct disk;

#define DISK_BLOCK 4096u

/* Of the file system that holds the root directory, as df(1) counts. What is kept for the superuser is in neither. */
struct disk_space {
    uint64_t used, available; /* bytes */
};

/* The one error that a disk recovers from: -ENOSPC, or -EDQUOT when it is this user's share that is used up. */
static inline bool disk_is_full(int64_t rc)
{
    return rc == -ENOSPC || rc == -EDQUOT;
}

struct disk_ops {
    int (*open)(struct disk *d, const char *path, bool create); /* read-write; returns a handle >= 0 */
    /* A handle that goes past the page cache where the file system can do that. Offsets, lengths and memory
     * of its reads and writes are multiples of DISK_BLOCK. Ordinary handles see what it writes. */
    int (*open_direct)(struct disk *d, const char *path, bool create);
    int (*close)(struct disk *d, int fd);
    int64_t (*size)(struct disk *d, int fd);
    /* Fewer bytes than `len` only at the end of the file. */
    int64_t (*pread)(struct disk *d, int fd, void *data, size_t len, uint64_t offset);
    /* The same without waiting for the disk: -EAGAIN unless all of it is in the page cache. */
    int64_t (*pread_nowait)(struct disk *d, int fd, void *data, size_t len, uint64_t offset);
    /* Reads this range into the page cache. It promises nothing; pread reports errors. */
    void (*read_ahead)(struct disk *d, int fd, uint64_t offset, uint64_t len);
    /* Writes all, or returns an error; then nobody knows how much was written. */
    int64_t (*pwritev)(struct disk *d, int fd, const struct iovec *iov, int count, uint64_t offset);
    int (*fdatasync)(struct disk *d, int fd);
    /* Starts writing this range of the page cache to the medium. It promises nothing; fdatasync reports errors. */
    void (*start_writeback)(struct disk *d, int fd, uint64_t offset, uint64_t len);
    int (*truncate)(struct disk *d, int fd, uint64_t size);
    int (*rename)(struct disk *d, const char *from, const char *to);
    int (*unlink)(struct disk *d, const char *path);
    int (*mkdir)(struct disk *d, const char *path); /* 0 when it exists already */
    /* Make creations, renames and removals in it durable. */
    int (*sync_dir)(struct disk *d, const char *path);
    int (*list)(struct disk *d, const char *path, void (*each)(void *arg, const char *name), void *arg);
    /* Take the file for this process alone, until the handle that is returned is closed. -EWOULDBLOCK when another has
     * it. */
    int (*lock)(struct disk *d, const char *path);
    /* Take room on the disk for the first `size` bytes of the file, so that no later write to them finds the disk
     * full; the size that `size` tells stays. -ENOSPC. A file system that cannot promise that answers 0. */
    int (*allocate)(struct disk *d, int fd, uint64_t size);
    int (*space)(struct disk *d, struct disk_space *space);
    /* How many names the file has. With more than one a snapshot has it as well, and its bytes must stay. */
    int (*links)(struct disk *d, int fd);
    /* Returns true if the file cannot be overwritten on a full disk, although a new one could. It may be NULL. */
    bool (*copies_on_write)(struct disk *d, int fd);
    /* Forget what memory holds of the (synced) file, so that the next read comes from the medium: after a
     * failed fsync the two differ. */
    int (*drop_cache)(struct disk *d, int fd);
};

struct disk {
    const struct disk_ops *ops;
    char root[512];
    bool no_journal; /* The file system is known to have none, so syncing a new block is cheap. */
};

/* The real one (disk_posix.c); `root` must exist or be creatable (parents too). Returns 0 or -errno. */
int disk_posix_init(struct disk *d, const char *root);

#endif
