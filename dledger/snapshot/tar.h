/*
 * tar.h - the header of an entry in a tar stream: POSIX ustar, with GNU tar's binary form for sizes of 8 GiB and more.
 * The entry's bytes follow it, padded with zeros to whole blocks. Two blocks of zeros end the stream. Pure functions.
 */
#ifndef DLEDGER_SNAPSHOT_TAR_H
#define DLEDGER_SNAPSHOT_TAR_H

#include <stdbool.h>
#include <stddef.h>
#include <stdint.h>

#include "common/base/ensure.h"

#define TAR_BLOCK_BYTES 512u
#define TAR_END_BYTES   1024u

enum tar_kind {
    TAR_FILE,
    TAR_DIRECTORY,
    TAR_ATTRIBUTES, /* A pax header, which describes other entries. */
    TAR_OTHER,      /* A link, a device, or anything else. */
};

struct tar_entry {
    char name[257]; /* After decoding it may contain any byte, and lead anywhere. */
    uint64_t size;
    enum tar_kind kind;
};

/* Encodes a file or directory that only its owner may read. The name has fewer than 100 bytes. */
void tar_header_encode(uint8_t block[TAR_BLOCK_BYTES], const struct tar_entry *entry, uint64_t modified_s);
/* Takes any bytes. Returns false unless they are a header with the right checksum. */
bool tar_header_decode(const uint8_t block[TAR_BLOCK_BYTES], struct tar_entry *entry) MUSTCHECK;

/* The number of zeros behind an entry of this size. */
static inline size_t tar_padding(uint64_t size)
{
    return (size_t)((TAR_BLOCK_BYTES - size % TAR_BLOCK_BYTES) % TAR_BLOCK_BYTES);
}

#endif
