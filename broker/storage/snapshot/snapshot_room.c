/* snapshot_room.c - checks that a snapshot fits on the disk; see snapshot_room.h. */
#include "broker/storage/snapshot/snapshot_room.h"

#include <dirent.h>
#include <inttypes.h>
#include <string.h>
#include <sys/param.h>
#include <unistd.h>

#include "dledger/snapshot/files.h"
#include "dledger/store/store.h"

/* Votes and checkpoints need a little room meanwhile. It is less than retention leaves free on the other replicas. */
#define RESERVE_PERCENT   2u
#define RESERVE_MAX_BYTES (256u << 20)
#define EMPTY_LOG_FILES   2u /* An empty log holds room for its first segment and for the next. */
#define MIB               (1u << 20)

/* `name` ends with "/.", so that a symbolic link counts as the directory that it names. */
static uint64_t freeable_bytes(const char *store_dir, const char *name)
{
    char path[FILES_PATH_MAX];
    path_join(path, store_dir, name);
    return dir_freeable_bytes(path);
}

/* The log's directory stays, because it says that this replica must not begin a new group (repair.h). */
static int remove_set_aside(const char *store_dir, struct err *err)
{
    char path[FILES_PATH_MAX];
    path_join(path, store_dir, DL_STORE_ASIDE);
    DIR *dir = opendir(path);
    if (dir) {
        int fd = dirfd(dir);
        for (const struct dirent *e; fd >= 0 && (e = readdir(dir));)
            (void)unlinkat(fd, e->d_name, 0);
        closedir(dir);
    }
    path_join(path, store_dir, "state.damaged");
    return dir_remove(path, err);
}

static int measure(const char *store_dir, struct disk_space *space, struct err *err)
{
    struct disk disk;
    int rc = disk_posix_init(&disk, store_dir);
    if (rc == 0)
        rc = disk.ops->space(&disk, space);
    return rc == 0 ? 0 : err_set(err, ERR_IO, "%s: %s", store_dir, strerror(-rc));
}

int snapshot_room_check(const char *store_dir, uint64_t bytes, uint64_t segment_bytes, bool *fits_without_log,
                        struct err *err)
{
    struct disk_space space = {0};
    int rc = measure(store_dir, &space, err);
    if (rc != 0)
        return rc;
    uint64_t needs = bytes + MIN((space.used + space.available) / 100 * RESERVE_PERCENT, RESERVE_MAX_BYTES);
    if (space.available >= needs)
        return 0;
    uint64_t own = freeable_bytes(store_dir, "log/.") + freeable_bytes(store_dir, "state/.");
    uint64_t aside =
        freeable_bytes(store_dir, DL_STORE_ASIDE "/.") + freeable_bytes(store_dir, "state.damaged/.");
    *fits_without_log = space.available + aside + own >= needs + EMPTY_LOG_FILES * segment_bytes;
    if (aside > 0 && (*fits_without_log || space.available + aside >= needs)) {
        rc = remove_set_aside(store_dir, err);
        rc = rc != 0 ? rc : measure(store_dir, &space, err);
        if (rc != 0 || space.available >= needs)
            return rc;
    }
    return err_set(err, ERR_NO_SPACE,
                   "a snapshot needs %" PRIu64 " MiB, %" PRIu64 " are free, and the old log takes %" PRIu64
                   ": %s %s",
                   (needs + MIB - 1) / MIB, space.available / MIB, own / MIB,
                   *fits_without_log ? "once the leader agrees, the old log is given up in"
                                     : "remove backups and other files, or enlarge the disk of",
                   store_dir);
}
