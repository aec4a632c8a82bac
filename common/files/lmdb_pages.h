/*
 * lmdb_pages.h - walks a file of LMDB without liblmdb, and believes nothing in it. Any thread.
 *
 * The library trusts its pages: one wrong bit in an offset ends the process with SIGSEGV. So a broker, and a consumer
 * with an idempotence table, walk the file before the library sees it. It must have one unnamed table without flags.
 */
#ifndef COMMON_LMDB_PAGES_H
#define COMMON_LMDB_PAGES_H

#include "common/base/bytes.h"
#include "common/base/ensure.h"

#define LMDB_BLOCK_BYTES 4096u

struct lmdb_walk {
    /* Malloced bytes of the file; NULL unless all can be read. `offset` and `len` are multiples of LMDB_BLOCK_BYTES. */
    void *(*read)(void *arg, uint64_t offset, size_t len);
    void *arg;
    bool (*is_good)(struct str key, struct str value); /* asked of each record */
    uint64_t bytes_max;                                /* a file that claims to be larger is damaged */
    /* Set by the walk: */
    uint64_t at;         /* the page read last */
    uint64_t bad_record; /* a page with a record that is not good; 0: none */
};

/* False: liblmdb must not see this file, which is damaged at or near page walk->at. */
bool lmdb_pages_are_sound(struct lmdb_walk *walk) MUSTCHECK;

#endif
