/* blocks.c - see blocks.h. */
#include "dledger/store/blocks.h"

#include <errno.h>
#include <stdlib.h>
#include <string.h>
#include <sys/mman.h>

#define SMALL_STAGE_BYTES (64u * 1024)
#define ZERO_PIECE_BYTES  (64u * 1024)
#define ZERO_PIECES       16

void blocks_init(struct blocks *b, struct disk *disk)
{
    *b = (struct blocks){.disk = disk, .fd = -1};
}

void blocks_release(struct blocks *b)
{
    free(b->stage);
    b->stage = NULL;
}

void blocks_use(struct blocks *b, int fd)
{
    b->fd = fd;
    b->at = b->used = b->known = 0;
}

/* Make stage[0..DISK_BLOCK) the file's block at `first`. */
static int load_block(struct blocks *b, uint64_t first)
{
    if (first >= b->at && first + DISK_BLOCK <= b->at + b->known) {
        memmove(b->stage, b->stage + (first - b->at), DISK_BLOCK);
        return 0;
    }
    int64_t n = b->disk->ops->pread(b->disk, b->fd, b->stage, DISK_BLOCK, first);
    if (n < 0)
        return (int)n;
    memset(b->stage + n, 0, DISK_BLOCK - (size_t)n); /* behind the end of the file */
    return 0;
}

int blocks_seek(struct blocks *b, uint64_t offset)
{
    uint64_t first = offset / DISK_BLOCK * DISK_BLOCK;
    ENSURE(b->used == 0 || b->known > 0); /* nothing staged is left behind */
    if (!b->stage) {
        b->size = SMALL_STAGE_BYTES;
        b->stage = aligned_alloc(DISK_BLOCK, b->size);
    }
    ENSURE(b->stage != NULL);
    int rc = first == offset ? 0 : load_block(b, first);
    b->at = first;
    b->used = (size_t)(offset - first);
    b->known = 0;
    return rc;
}

static int write_stage(struct blocks *b)
{
    struct iovec iov = {b->stage, b->used};
    int64_t rc = b->disk->ops->pwritev(b->disk, b->fd, &iov, 1, b->at);
    return rc < 0 ? (int)rc : 0;
}

/* Moves the stage to a huge page, where the kernel allows it. A direct write from contiguous memory needs one DMA
 * segment instead of one for each 4 KiB. A store that only makes small writes never pays for that page. */
static void grow_stage(struct blocks *b)
{
    uint8_t *large = aligned_alloc(BLOCKS_STAGE_BYTES, BLOCKS_STAGE_BYTES);
    ENSURE(large != NULL);
    (void)madvise(large, BLOCKS_STAGE_BYTES, MADV_HUGEPAGE);
    memcpy(large, b->stage, b->used);
    free(b->stage);
    b->stage = large;
    b->size = BLOCKS_STAGE_BYTES;
}

int blocks_put(struct blocks *b, const void *data, size_t len)
{
    const uint8_t *p = data;
    if (b->size < BLOCKS_STAGE_BYTES && b->used + len > b->size)
        grow_stage(b);
    while (len > 0) {
        if (b->used == BLOCKS_STAGE_BYTES) {
            int rc = write_stage(b);
            if (rc != 0)
                return rc;
            b->at += b->used;
            b->used = 0;
        }
        size_t n = BLOCKS_STAGE_BYTES - b->used;
        n = n < len ? n : len;
        memcpy(b->stage + b->used, p, n);
        b->used += n;
        p += n;
        len -= n;
    }
    return 0;
}

int blocks_end(struct blocks *b)
{
    size_t whole = (size_t)blocks_round_up(b->used);
    memset(b->stage + b->used, 0, whole - b->used);
    b->used = whole;
    int rc = write_stage(b);
    b->known = rc == 0 ? whole : 0;
    return rc;
}

/* ENODATA is Linux's word for a medium error, EBADMSG that of file systems with checksums. */
static bool is_bad_sector(int64_t rc)
{
    return rc == -EIO || rc == -ENODATA || rc == -EBADMSG;
}

int64_t blocks_read(struct disk *disk, int fd, uint8_t *data, size_t len, uint64_t offset, bool *bad)
{
    int64_t n = disk->ops->pread(disk, fd, data, len, offset);
    size_t done = n > 0 ? (size_t)n : 0;
    for (bool more = is_bad_sector(n); more && done < len;) {
        size_t piece = DISK_BLOCK - (offset + done) % DISK_BLOCK;
        n = disk->ops->pread(disk, fd, data + done, piece < len - done ? piece : len - done, offset + done);
        done += n > 0 ? (size_t)n : 0;
        more = n == (int64_t)piece;
    }
    if (bad)
        *bad = is_bad_sector(n);
    return n < 0 && !is_bad_sector(n) ? n : (int64_t)done;
}

static const uint8_t zero_piece[ZERO_PIECE_BYTES] __attribute__((aligned(DISK_BLOCK)));

int blocks_zero(struct disk *disk, int fd, uint64_t offset, uint64_t len)
{
    while (len > 0) {
        struct iovec iov[ZERO_PIECES];
        int count = 0;
        uint64_t now = 0;
        while (count < ZERO_PIECES && now < len) {
            size_t piece = len - now < ZERO_PIECE_BYTES ? (size_t)(len - now) : ZERO_PIECE_BYTES;
            iov[count++] = (struct iovec){(void *)(uintptr_t)zero_piece, piece};
            now += piece;
        }
        int64_t rc = disk->ops->pwritev(disk, fd, iov, count, offset);
        if (rc < 0)
            return (int)rc;
        offset += now;
        len -= now;
    }
    return 0;
}
