/*
 * lmdb_crash.h - says why the process ends when liblmdb crashes. For checkpoint_lmdb.c; any thread.
 *
 * The library maps its file and trusts it. A page that rots between two passes of the scrubber makes it touch wrong
 * addresses (SIGSEGV) or fail an assertion (SIGABRT); a sector that cannot be read raises SIGBUS. The process does not
 * go on then: the library may have overwritten memory that holds messages. The next start finds the page
 * (lmdb_check.h), and the state is repaired.
 */
#ifndef BROKER_STATE_LMDB_CRASH_H
#define BROKER_STATE_LMDB_CRASH_H

/* Between these calls, such a signal on this thread writes a line that names dir/data.mdb to stderr, and ends the
 * process with status 1. Elsewhere it does what it always did. `dir` is borrowed for that long. */
void lmdb_crash_watch(const char *dir);
void lmdb_crash_unwatch(void);

#endif
