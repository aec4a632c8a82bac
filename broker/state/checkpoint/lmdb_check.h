/*
 * lmdb_check.h - checks LMDB's file without liblmdb. Any thread; blocks.
 *
 * The library trusts its pages: one wrong bit in an offset ends the process with SIGSEGV, at every start anew, and one
 * in a count hides records without a word. So the file is walked here first, and nothing in it is believed.
 */
#ifndef BROKER_STATE_LMDB_CHECK_H
#define BROKER_STATE_LMDB_CHECK_H

#include "broker/state/checkpoint/checkpoint.h"

/* Check dir/data.mdb; a missing or empty one is good. With `scrub` it is read past the page cache. While others write,
 * the caller holds a read transaction. ERR_DAMAGED: liblmdb must not see it. ERR_MALFORMED: the pages are sound, but
 * the checksum of a record (record.h) is wrong. ERR_IO: it cannot be opened. ERR_CLOSED: told to stop. */
int lmdb_check(const char *dir, struct checkpoint_scrub *scrub, struct err *err) MUSTCHECK;

#endif
