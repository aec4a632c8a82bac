/* content.c - keeps undo records for the unsynced changes of a file, and applies some of them at a power cut. */
#include "tests/chaos/cutfs/content.h"

#include <errno.h>
#include <fcntl.h>
#include <sys/mman.h>
#include <sys/stat.h>
#include <unistd.h>

#include "common/base/mem.h"

#define SECTOR 512u

struct change {
    struct change *older;
    uint64_t number, old_size;
    uint64_t offset, len; /* whole sectors */
    uint8_t old[];
};

/* The finalizer of SplitMix64. */
static uint64_t mix(uint64_t x)
{
    x += 0x9E3779B97F4A7C15u;
    x = (x ^ (x >> 30)) * 0xBF58476D1CE4E5B9u;
    x = (x ^ (x >> 27)) * 0x94D049BB133111EBu;
    return x ^ (x >> 31);
}

uint64_t cut_random(const struct cut *cut, uint64_t a, uint64_t b)
{
    return mix(mix(mix(cut->seed) ^ a) ^ b);
}

void content_init(struct content *c)
{
    *c = (struct content){.fd = memfd_create("cutfs", MFD_CLOEXEC)};
    ENSURE(c->fd >= 0);
}

void content_release(struct content *c)
{
    content_sync(c, UINT64_MAX);
    close(c->fd);
}

/* Call it before the range is changed. */
static void remember(struct content *c, uint64_t offset, uint64_t len)
{
    uint64_t begin = offset / SECTOR * SECTOR;
    uint64_t bytes = len == 0 ? 0 : (offset + len + SECTOR - 1) / SECTOR * SECTOR - begin;
    struct change *change = mem_new(1, sizeof *change + bytes);
    *change = (struct change){c->newest, ++c->changes_made, c->size, begin, bytes};
    ENSURE(pread(c->fd, change->old, bytes, (off_t)begin) >= 0);
    c->newest = change;
}

/* Call it after a change, with what the system call has returned. */
static int note_size(struct content *c, int64_t result)
{
    int rc = result < 0 ? errno : 0;
    struct stat st;
    ENSURE(fstat(c->fd, &st) == 0);
    c->size = (uint64_t)st.st_size;
    c->allocated_bytes = (uint64_t)st.st_blocks * SECTOR;
    return rc;
}

int content_write(struct content *c, const void *data, uint64_t len, uint64_t offset)
{
    remember(c, offset, len);
    ssize_t written = pwrite(c->fd, data, len, (off_t)offset);
    ENSURE(written < 0 || (uint64_t)written == len);
    return note_size(c, written);
}

int content_truncate(struct content *c, uint64_t size)
{
    remember(c, size, size < c->size ? c->size - size : 0);
    return note_size(c, ftruncate(c->fd, (off_t)size));
}

int content_allocate(struct content *c, int mode, uint64_t offset, uint64_t len)
{
    remember(c, offset, mode & ~FALLOC_FL_KEEP_SIZE ? len : 0);
    return note_size(c, fallocate(c->fd, mode, (off_t)offset, (off_t)len));
}

void content_sync(struct content *c, uint64_t upto)
{
    struct change **link = &c->newest;
    while (*link && (*link)->number > upto)
        link = &(*link)->older;
    while (*link) {
        struct change *synced = *link;
        *link = synced->older;
        free(synced);
    }
}

/* The number of the last change that has reached the device, between `synced` and `newest`. */
static uint64_t last_kept(const struct cut *cut, uint64_t random, uint64_t synced, uint64_t newest)
{
    if (random % 100 < cut->keep_percent)
        return newest;
    if (random % 100 < cut->keep_percent + cut->drop_percent)
        return synced;
    return synced + mix(random) % (newest - synced + 1);
}

uint64_t content_cut(struct content *c, const struct cut *cut, uint64_t file_id)
{
    uint64_t newest = c->changes_made, synced = newest, size = c->size, lost = 0;
    for (const struct change *change = c->newest; change; change = change->older)
        synced = change->number - 1;
    uint64_t size_kept = last_kept(cut, cut_random(cut, file_id, UINT64_MAX), synced, newest);
    for (const struct change *change = c->newest; change; change = change->older) {
        if (change->number > size_kept)
            size = change->old_size;
        for (uint64_t at = 0; at < change->len; at += SECTOR) {
            uint64_t unit = (change->offset + at) / cut->unit_bytes;
            if (change->number <= last_kept(cut, cut_random(cut, file_id, unit), synced, newest))
                continue;
            ENSURE(pwrite(c->fd, change->old + at, SECTOR, (off_t)(change->offset + at)) == SECTOR);
            lost++;
        }
    }
    ENSURE(note_size(c, ftruncate(c->fd, (off_t)size)) == 0);
    content_sync(c, UINT64_MAX);
    return lost;
}
