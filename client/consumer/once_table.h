/*
 * once_table.h - the keys that a consumer group has finished, in LMDB. For once.c. Any thread but the client's: all
 * calls wait for the disk. The bytes: docs/internals/formats/idempotence.md.
 *
 * Any number of consumers and processes of one machine may have a directory open at the same time.
 */
#ifndef CLIENT_ONCE_TABLE_H
#define CLIENT_ONCE_TABLE_H

#include "common/base/bytes.h"
#include "common/base/err.h"

#define ONCE_KEY_MAX_BYTES 500u                 /* LMDB takes 511, of which a row needs 9 itself */
#define ONCE_BATCH_MAX     1024u                /* keys of one call */
#define ONCE_SWEEP_MAX     (2 * ONCE_BATCH_MAX) /* keys that one write removes: more than it adds */

struct once_table;

/* Keys that are looked up, or written, together. */
struct once_batch {
    uint64_t now_ms;    /* wall clock */
    uint64_t expiry_ms; /* a key counts for so long after it was written */
    uint32_t count;
    struct str keys[ONCE_BATCH_MAX];
    bool found[ONCE_BATCH_MAX]; /* by once_table_find */
    /* By once_table_write: */
    uint32_t evicted; /* keys removed before their time, because the table was full */
    bool more;        /* more is to be removed than one write may: write again soon, if only nothing */
    uint64_t kept;    /* keys in the table afterwards */
};

/* Makes the directory if need be. The first user reads the whole file, and refuses a damaged one (ERR_DAMAGED). The
 * pages in use are kept near max_bytes; within a process the first user's number holds. */
int once_table_open(const char *dir, uint64_t max_bytes, struct once_table **out, struct err *err) MUSTCHECK;
void once_table_close(struct once_table *t);
int once_table_find(struct once_table *t, struct once_batch *b, struct err *err) MUSTCHECK;
/* One transaction, synced: adds all keys or none, and removes some of the oldest if they are expired or too many. */
int once_table_write(struct once_table *t, struct once_batch *b, struct err *err) MUSTCHECK;

#endif
