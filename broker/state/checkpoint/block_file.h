/*
 * block_file.h - index blocks on disk: files of 65,536 blocks of 4 KiB each, without a header.
 *
 * Slot n is block n % 65536 of the file index/NNNNNNNN.qx with the number n / 65536. Each block names its queue and
 * has a checksum (qindex.h). A slot counts when a record of the checkpoint names it. What a crash left behind is
 * never read, and its slots are not used again.
 *
 * Private to checkpoint_lmdb.c; one thread at a time.
 */
#ifndef BROKER_STATE_BLOCK_FILE_H
#define BROKER_STATE_BLOCK_FILE_H

#include <stdint.h>

#include "broker/state/checkpoint/checkpoint.h"
#include "common/base/err.h"

#define BLOCK_FILE_SLOTS 65536u

struct block_files {
    char *dir;
    int dir_fd;
    int fd; /* of the file used last; -1 = none */
    uint32_t number;
    uint32_t next_slot; /* at open */
    uint32_t first;     /* no file has a lower number */
};

/* Makes `dir` when it is not there. */
int block_files_open(struct block_files *f, const char *dir, struct err *err) MUSTCHECK;
void block_files_close(struct block_files *f);
/* Ascending slots. Returns when blocks, file sizes and file names are durable. */
int block_files_write(struct block_files *f, const struct checkpoint_block *blocks, uint32_t count) MUSTCHECK;
/* Blocks before this slot are not read any more: remove files that hold nothing else. One that cannot be removed now
 * goes another time. */
void block_files_forget(struct block_files *f, uint32_t first_slot);
/* ERR_NOT_FOUND when the file is shorter. */
int block_files_read(struct block_files *f, uint32_t slot, uint8_t *data) MUSTCHECK;
/* See scrub_block in checkpoint.h. */
int block_files_scrub(struct block_files *f, uint32_t slot, bool mend, uint8_t *data) MUSTCHECK;

#endif
