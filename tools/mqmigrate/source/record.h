/*
 * record.h - checks the record at a known position of RocketMQ's commit log.
 *
 *   classic   a stored message (common/protocol/message.h)
 *             a filler to the file's end: its size (4), 0xCBD43194, any bytes
 *   DLedger   an entry: magic 1 (4), size (4), index (8), term (8), position (8), unused (12), body size (4), message
 *             a filler to the file's end: 0xFFFFFFFF, its size (4), zeros
 *
 * Pure functions; any thread.
 */
#ifndef MQMIGRATE_RECORD_H
#define MQMIGRATE_RECORD_H

#include "tools/mqmigrate/source/source.h"

#define RECORD_FILLER_MAGIC 0xCBD43194u
#define RECORD_HEAD_BYTES   8u          /* Magic and size. Each file reserves this space for its filler. */
#define RECORD_ENTRY_BYTES  48u         /* The header of a DLedger entry. */
#define RECORD_BYTES_MAX    (16u << 20) /* Limits what record_check asks for. */

enum record_framing { RECORD_CLASSIC, RECORD_DLEDGER };

enum record_kind {
    RECORD_MESSAGE,
    RECORD_FILLER, /* Also a DLedger entry without a body. Its `size` may exceed the bytes given. */
    RECORD_ZEROS,  /* Nothing has been written here. */
    RECORD_SHORT,  /* Call again with at least `size` bytes. */
};

struct record {
    enum record_kind kind;
    uint32_t size;                /* The distance to the next record, in bytes. */
    uint64_t index, term;         /* Only a DLedger entry has them. */
    struct source_record content; /* Only RECORD_MESSAGE has it. It points into the bytes given. */
};

/* `bytes` begin at `position`, and may be any bytes. `file_bytes` is the size of a log file, or 0 if that is not known.
 * ERR_DAMAGED names the position and the check that failed. ERR_TOO_LARGE: no LedgerMQ group can hold the message. */
int record_check(struct str bytes, uint64_t position, uint64_t file_bytes, enum record_framing framing,
                 struct record *out, struct err *err) MUSTCHECK;

#endif
