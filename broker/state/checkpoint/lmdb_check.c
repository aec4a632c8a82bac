/* lmdb_check.c - see lmdb_check.h. common/files/lmdb_pages.c knows the file's format; here it is read. */
#include "broker/state/checkpoint/lmdb_check.h"

#include <errno.h>
#include <fcntl.h>
#include <inttypes.h>
#include <limits.h>
#include <stdio.h>
#include <string.h>
#include <unistd.h>

#include "broker/state/base/record.h"
#include "broker/state/checkpoint/direct_io.h"
#include "common/files/lmdb_pages.h"

#define AHEAD_BYTES     (128 * 1024)
#define AHEAD_BYTES_MAX (256 * 1024 * 1024)

_Static_assert(LMDB_BLOCK_BYTES % DIRECT_IO_BLOCK == 0, "pages can be read past the page cache");

struct check {
    int fd;
    struct checkpoint_scrub *scrub;
};

static bool is_stopped(const struct check *c)
{
    return c->scrub && atomic_load(&c->scrub->stop);
}

static void *read_pages(void *arg, uint64_t offset, size_t len)
{
    struct check *c = arg;
    if (is_stopped(c))
        return NULL;
    if (c->scrub)
        c->scrub->bytes += len;
    return direct_io_read(c->fd, offset, len);
}

static bool is_good_record(struct str key, struct str value)
{
    struct rd fields;
    return record_open(key, value, &fields) == 0;
}

/* A start reads all pages, in the order of their keys. If they are not in the page cache, as after a reboot, it would
 * wait for the disk once for each. The kernel takes only a small piece with each call. */
static void read_ahead(int fd, off_t bytes)
{
    for (off_t at = 0; at < bytes && at < AHEAD_BYTES_MAX; at += AHEAD_BYTES)
        (void)posix_fadvise(fd, at, AHEAD_BYTES, POSIX_FADV_WILLNEED);
}

int lmdb_check(const char *dir, struct checkpoint_scrub *scrub, struct err *err)
{
    char path[PATH_MAX];
    snprintf(path, sizeof path, "%s/data.mdb", dir);
    struct check c = {.scrub = scrub};
    struct lmdb_walk walk = {
        .read = read_pages, .arg = &c, .is_good = is_good_record, .bytes_max = CHECKPOINT_BYTES_MAX};
    c.fd = scrub ? direct_io_open(AT_FDCWD, path) : open(path, O_RDONLY | O_CLOEXEC);
    if (c.fd < 0)
        return errno == ENOENT ? 0 : err_set(err, ERR_IO, "%s: cannot be opened: %s", path, strerror(errno));
    off_t bytes = lseek(c.fd, 0, SEEK_END);
    if (!scrub)
        read_ahead(c.fd, bytes);
    bool sound = bytes == 0 || lmdb_pages_are_sound(&walk);
    close(c.fd);
    if (is_stopped(&c))
        return ERR_CLOSED;
    if (!sound)
        return err_set(err, ERR_DAMAGED, "%s: is damaged at or near page %" PRIu64, path, walk.at);
    if (walk.bad_record != 0)
        return err_set(err, ERR_MALFORMED, "%s: a record in page %" PRIu64 " is damaged", path,
                       walk.bad_record);
    return 0;
}
