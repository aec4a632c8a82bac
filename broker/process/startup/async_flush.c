/* async_flush.c - see async_flush.h. */
#include "broker/process/startup/async_flush.h"

#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <sys/stat.h>
#include <sys/sysmacros.h>

#include "common/base/libc.h"
#include "common/files/volume.h"

#define INTERVAL_MAX_MS 500 /* docs/reference/guarantees.md promises it */

static void on_time(void *arg)
{
    struct async_flush *a = arg;
    dl_store_sync(a->store);
    timer_start(&a->timer, a->interval_ms);
}

void async_flush_init(struct async_flush *a, struct loop *loop)
{
    FILE *file = fopen("/proc/sys/kernel/random/boot_id", "re");
    if (!file || !fgets(a->boot_id, sizeof a->boot_id, file))
        a->boot_id[0] = '\0';
    if (file)
        fclose(file);
    timer_init(&a->timer, loop, on_time, a);
}

/* These file systems make a directory in sysfs each time a volume is mounted, and its inode number is not used again.
 * Unlike a mount id it is the same in every mount namespace, and systemd and containers make one for each start. */
static bool find_superblock_id(dev_t device, uint64_t *id)
{
    static const char *const types[] = {"ext4", "xfs", "f2fs"};
    for (size_t i = 0; i < sizeof types / sizeof types[0]; i++) {
        char path[PATH_MAX];
        struct stat st;
        if (volume_sysfs_path(device, types[i], "", path) && stat(path, &st) == 0) {
            *id = st.st_ino;
            return true;
        }
    }
    return false;
}

void async_flush_identify_mount(struct async_flush *a, const char *store_dir)
{
    struct stat store;
    size_t len = strcspn(a->boot_id, "\n");
    if (len == 0 || stat(store_dir, &store) != 0) {
        a->boot_id[0] = '\0';
        return;
    }
    uint64_t id = libc_mount_id(store_dir);
    char kind = find_superblock_id(store.st_dev, &id) ? 's' : 'm';
    snprintf(a->boot_id + len, sizeof a->boot_id - len, " %c%" PRIx64 " %x:%x", kind, id, major(store.st_dev),
             minor(store.st_dev));
}

void async_flush_start(struct async_flush *a, const struct settings *settings, struct dl_store *store)
{
    a->store = store;
    a->interval_ms = (uint32_t)(settings->flush_interval_ms < INTERVAL_MAX_MS ? settings->flush_interval_ms
                                                                              : INTERVAL_MAX_MS);
    if (settings->flush_disk_type == ASYNC_FLUSH)
        timer_start(&a->timer, a->interval_ms);
}

void async_flush_release(struct async_flush *a)
{
    timer_release(&a->timer);
}
