/* rocketmq_store.c - recognizes RocketMQ's store by the names in it; see rocketmq_store.h. */
#include "common/files/rocketmq_store.h"

#include <dirent.h>
#include <fcntl.h>
#include <fnmatch.h>
#include <stddef.h>
#include <sys/stat.h>

#include "common/base/err.h"

#define DLEDGER_PATTERN "dledger-*"

/* Settings can move the log and several of the others elsewhere, so one name is enough. `lock` and the JSON files of
 * config/ prove nothing, because our stores have them too. */
static const char *const names[] = {
    "commitlog",
    "consumequeue",
    "consumequeue_rocksdb",
    "batchconsumequeue",
    "checkpoint",
    "abort",
    "timerwheel",
    "epochFileCheckpoint",
    "brokerIdentity",
    "config/topics.json.bak",
    "config/consumerOffset.json.bak",
    "config/topics", /* This one and the next are tables in RocksDB. */
    "config/rdb",
};

const char *rocketmq_store_evidence(const char *dir)
{
    DIR *listing = opendir(dir);
    if (!listing)
        return NULL;
    int fd = dirfd(listing);
    ENSURE(fd >= 0);
    const char *found = NULL;
    struct stat st;
    for (size_t i = 0; !found && i < sizeof names / sizeof names[0]; i++)
        if (fstatat(fd, names[i], &st, AT_SYMLINK_NOFOLLOW) == 0)
            found = names[i];
    for (const struct dirent *entry; !found && (entry = readdir(listing));)
        if (fnmatch(DLEDGER_PATTERN, entry->d_name, 0) == 0)
            found = DLEDGER_PATTERN;
    closedir(listing);
    return found;
}
