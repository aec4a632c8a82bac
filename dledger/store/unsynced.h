/*
 * unsynced.h - the file `unsynced`: "records were reported that may be in the page cache only".
 *
 * A store that reports lazy records before it syncs them (ASYNC_FLUSH) makes the file when it opens, and removes it
 * when it closes with everything synced. The file holds the boot id of the machine, to which the broker adds an id of
 * the mounted volume. So the next start knows what has happened:
 *
 *   no file                a clean end
 *   our own boot id        the process was killed; the page cache has kept everything
 *   anything else          a restart of the machine, a new mount, or a failed write: reported records may be gone
 *
 * All functions block, and return 0 or -errno. Any thread.
 */
#ifndef DLEDGER_STORE_UNSYNCED_H
#define DLEDGER_STORE_UNSYNCED_H

#include "common/base/ensure.h"
#include "dledger/store/disk.h"

#define UNSYNCED_PATH "unsynced"

enum unsynced { UNSYNCED_NONE, UNSYNCED_KEPT, UNSYNCED_LOST }; /* the three rows above */

/* `boot_id` NULL or "": it is not known, and equals none. */
int unsynced_read(struct disk *d, const char *boot_id, enum unsynced *found) MUSTCHECK;
int unsynced_write(struct disk *d, const char *boot_id) MUSTCHECK;
int unsynced_remove(struct disk *d);
/* After a failed write or sync the kernel may drop what it could not write. Empties the file, if there is one. */
int unsynced_spoil(struct disk *d);

#endif
