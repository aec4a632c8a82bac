/*
 * block_file.c - reads and writes index blocks.
 */
#include "broker/state/checkpoint/block_file.h"

#include <dirent.h>
#include <errno.h>
#include <fcntl.h>
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <sys/stat.h>
#include <unistd.h>

#include "broker/state/checkpoint/direct_io.h"
#include "common/base/log.h"
#include "common/base/mem.h"
#include "common/files/folders.h"

#define NAME_MAX_BYTES 16
#define NAME_FORMAT    "%08u.qx"
#define RUN_BLOCKS     16u
_Static_assert(BLOCK_FILE_SLOTS % RUN_BLOCKS == 0, "a run stays within one file");

static int io_failed(const struct block_files *f, const char *what, uint32_t number)
{
    int rc = errno == ENOSPC || errno == EDQUOT ? ERR_NO_SPACE : ERR_IO;
    LOG_ERROR("index file failed", "file=%s/" NAME_FORMAT " call=%s error=\"%s\"", f->dir, number, what,
              strerror(errno));
    return rc;
}

/* Number of a name like 00000012.qx; false for anything else. */
static bool name_parse(const char *name, uint32_t *number)
{
    char again[NAME_MAX_BYTES];
    if (strlen(name) != strlen("00000000.qx") || sscanf(name, "%8u.qx", number) != 1)
        return false;
    if (*number > UINT32_MAX / BLOCK_FILE_SLOTS)
        return false;
    snprintf(again, sizeof again, NAME_FORMAT, *number);
    return strcmp(again, name) == 0;
}

/* The number of the first file, and one past the last slot that has any byte in the directory's files. */
static int slots_used(int dir_fd, uint32_t *first, uint32_t *next_slot)
{
    int fd = dup(dir_fd);
    DIR *dir = fd < 0 ? NULL : fdopendir(fd);
    if (!dir) {
        if (fd >= 0)
            close(fd);
        return ERR_IO;
    }
    *next_slot = 0;
    *first = UINT32_MAX;
    for (struct dirent *d; (d = readdir(dir));) {
        uint32_t number;
        struct stat st;
        if (!name_parse(d->d_name, &number))
            continue;
        if (fstatat(dir_fd, d->d_name, &st, 0) != 0) {
            closedir(dir);
            return ERR_IO;
        }
        if (number < *first)
            *first = number;
        uint64_t blocks = ((uint64_t)st.st_size + CHECKPOINT_BLOCK_BYTES - 1) / CHECKPOINT_BLOCK_BYTES;
        if (blocks > BLOCK_FILE_SLOTS)
            blocks = BLOCK_FILE_SLOTS;
        uint64_t end = (uint64_t)number * BLOCK_FILE_SLOTS + blocks;
        if (blocks > 0 && end > *next_slot)
            *next_slot = (uint32_t)end;
    }
    closedir(dir);
    return 0;
}

int block_files_open(struct block_files *f, const char *dir, struct err *err)
{
    *f = (struct block_files){.dir_fd = -1, .fd = -1};
    if (folder_make(dir, 0755) != 0)
        return err_set(err, ERR_IO, "%s: cannot be made: %s", dir, strerror(errno));
    f->dir_fd = open(dir, O_RDONLY | O_DIRECTORY | O_CLOEXEC);
    if (f->dir_fd < 0)
        return err_set(err, ERR_IO, "%s: cannot be opened: %s", dir, strerror(errno));
    /* A killed process may have made a file without syncing its name, and we shall use it. */
    if (fsync(f->dir_fd) != 0 || slots_used(f->dir_fd, &f->first, &f->next_slot) != 0) {
        int failed = errno;
        block_files_close(f);
        return err_set(err, ERR_IO, "%s: cannot be read: %s", dir, strerror(failed));
    }
    f->dir = mem_copy(dir, strlen(dir));
    return 0;
}

void block_files_close(struct block_files *f)
{
    if (f->fd >= 0)
        close(f->fd);
    if (f->dir_fd >= 0)
        close(f->dir_fd);
    free(f->dir);
    *f = (struct block_files){.dir_fd = -1, .fd = -1};
}

/* Make `number` the file used last. A new one's name is durable before the file is used. */
static int file_use(struct block_files *f, uint32_t number, bool make)
{
    char name[NAME_MAX_BYTES];
    if (f->fd >= 0 && f->number == number)
        return 0;
    snprintf(name, sizeof name, NAME_FORMAT, number);
    int fd = openat(f->dir_fd, name, O_RDWR | O_CLOEXEC);
    if (fd < 0 && errno == ENOENT && make) {
        fd = openat(f->dir_fd, name, O_RDWR | O_CREAT | O_CLOEXEC, 0644);
        if (fd >= 0 && fsync(f->dir_fd) != 0) {
            close(fd);
            fd = -1;
        }
    }
    if (fd < 0)
        return errno == ENOENT ? ERR_NOT_FOUND : io_failed(f, "open", number);
    if (f->fd >= 0)
        close(f->fd);
    f->fd = fd;
    f->number = number;
    if (number < f->first)
        f->first = number;
    return 0;
}

static off_t slot_at(uint32_t slot)
{
    return (off_t)(slot % BLOCK_FILE_SLOTS) * CHECKPOINT_BLOCK_BYTES;
}

static int write_at(struct block_files *f, const uint8_t *data, size_t len, off_t at)
{
    for (size_t done = 0; done < len;) {
        ssize_t n = pwrite(f->fd, data + done, len - done, at + (off_t)done);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return io_failed(f, "pwrite", f->number);
        done += (size_t)n;
    }
    return 0;
}

/* Write block *next and those that follow it in the file with one call: the kernel's cost is per call, not per byte. */
static int write_run(struct block_files *f, const struct checkpoint_block *blocks, uint32_t count,
                     uint32_t *next)
{
    uint8_t run[RUN_BLOCKS][CHECKPOINT_BLOCK_BYTES];
    uint32_t first = blocks[*next].slot, n = 0;
    do
        memcpy(run[n++], blocks[(*next)++].data, CHECKPOINT_BLOCK_BYTES);
    while (*next < count && blocks[*next].slot == first + n && (first + n) % RUN_BLOCKS != 0);
    return write_at(f, (const uint8_t *)run, n * sizeof run[0], slot_at(first));
}

int block_files_write(struct block_files *f, const struct checkpoint_block *blocks, uint32_t count)
{
    for (uint32_t i = 0; i < count;) {
        uint32_t number = blocks[i].slot / BLOCK_FILE_SLOTS;
        int rc = file_use(f, number, true);
        while (rc == 0 && i < count && blocks[i].slot / BLOCK_FILE_SLOTS == number)
            rc = write_run(f, blocks, count, &i);
        if (rc)
            return rc;
        if (fdatasync(f->fd) != 0)
            return io_failed(f, "fdatasync", number);
    }
    return 0;
}

void block_files_forget(struct block_files *f, uint32_t first_slot)
{
    char name[NAME_MAX_BYTES];
    /* The file with the block before first_slot stays: it tells the next start which slots were used. */
    for (; first_slot > 0 && f->first < (first_slot - 1) / BLOCK_FILE_SLOTS; f->first++) {
        snprintf(name, sizeof name, NAME_FORMAT, f->first);
        if (f->fd >= 0 && f->number == f->first) {
            close(f->fd);
            f->fd = -1;
        }
        if (unlinkat(f->dir_fd, name, 0) != 0 && errno != ENOENT) {
            (void)io_failed(f, "unlink", f->first);
            return;
        }
    }
}

int block_files_read(struct block_files *f, uint32_t slot, uint8_t *data)
{
    int rc = file_use(f, slot / BLOCK_FILE_SLOTS, false);
    if (rc)
        return rc;
    size_t done = 0;
    while (done < CHECKPOINT_BLOCK_BYTES) {
        ssize_t n = pread(f->fd, data + done, CHECKPOINT_BLOCK_BYTES - done, slot_at(slot) + (off_t)done);
        if (n < 0 && errno == EINTR)
            continue;
        if (n < 0)
            return io_failed(f, "pread", f->number);
        if (n == 0)
            return ERR_NOT_FOUND;
        done += (size_t)n;
    }
    return 0;
}

int block_files_scrub(struct block_files *f, uint32_t slot, bool mend, uint8_t *data)
{
    if (mend && f->fd >= 0) { /* the open file may have lost its name */
        close(f->fd);
        f->fd = -1;
    }
    int rc = mend ? block_files_write(f, &(struct checkpoint_block){slot, data}, 1) : 0;
    if (rc)
        return rc;
    char name[NAME_MAX_BYTES];
    snprintf(name, sizeof name, NAME_FORMAT, slot / BLOCK_FILE_SLOTS);
    int fd = direct_io_open(f->dir_fd, name);
    if (fd < 0)
        return errno == ENOENT ? ERR_DAMAGED : io_failed(f, "open", slot / BLOCK_FILE_SLOTS);
    uint8_t *block = direct_io_read(fd, (uint64_t)slot_at(slot), CHECKPOINT_BLOCK_BYTES);
    close(fd);
    if (!block)
        return ERR_DAMAGED;
    memcpy(data, block, CHECKPOINT_BLOCK_BYTES);
    free(block);
    return 0;
}
