/*
 * disk.h - all that the spool does to files, so that a test can put a simulated disk in its place.
 *
 * Files are named by their paths, and none stays open. Every function may wait for the disk. Each returns 0, or
 * ERR_NOT_FOUND, ERR_NO_SPACE or ERR_IO with words that name the path. ERR_AGAIN: there was no descriptor or no memory
 * to open the file with, and nothing has happened to it.
 */
#ifndef CLIENT_SPOOL_DISK_H
#define CLIENT_SPOOL_DISK_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define SPOOL_PATH_MAX 640u

enum spool_write_flags {
    SPOOL_CREATE = 1, /* the file begins anew, for its owner only */
    SPOOL_SYNC = 2,   /* all its bytes are on the disk afterwards; its name is not, see sync_dir */
};
typedef void (*spool_entry_fn)(void *arg, const char *name, uint64_t bytes);

struct spool_disk {
    /* It may be there already. Its name is on the disk afterwards. */
    int (*make_dir)(struct spool_disk *d, const char *path, struct err *err);
    /* Until unlock, or the end of the process. ERR_LOCKED: somebody else has the directory. */
    int (*lock_dir)(struct spool_disk *d, const char *path, int *lock, struct err *err);
    void (*unlock)(struct spool_disk *d, int lock);
    /* What was created, renamed or removed in it stays so after a power cut. */
    int (*sync_dir)(struct spool_disk *d, const char *path, struct err *err);
    int (*list)(struct spool_disk *d, const char *path, spool_entry_fn each, void *arg, struct err *err);
    /* *len: how many bytes are wanted, and then how many there were. */
    int (*read)(struct spool_disk *d, const char *path, uint64_t offset, void *out, size_t *len,
                struct err *err);
    int (*write)(struct spool_disk *d, const char *path, uint64_t offset, struct str bytes, unsigned flags,
                 struct err *err);
    int (*rename)(struct spool_disk *d, const char *path, const char *to, struct err *err);
    int (*remove)(struct spool_disk *d, const char *path, struct err *err);
    /* What this user may still write on the disk of that path. UINT64_MAX: not known. store.c does not ask. */
    uint64_t (*free_bytes)(struct spool_disk *d, const char *path);
};

/* The machine's own. Any thread. */
struct spool_disk *spool_real_disk(void);
/* Has some process locked this directory of the machine's disk? Asking makes nobody's lock_dir fail. */
int spool_has_owner(const char *path, bool *owned, struct err *err) MUSTCHECK;

#endif
