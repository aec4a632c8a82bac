/*
 * bucket.h - the object store of a run with an archive. Until the faults end it goes away at times, refuses requests,
 * loses its answers, returns wrong bytes, and leaves names out of listings. In some runs it also lies: it acknowledges
 * what it drops or garbles, and answers with garbage. In some it loses objects. The rules (tests/sim/README.md):
 *
 *   B40 a sound object is never written again with other bytes, and never deleted while the newest state names it
 *   B41 in the end, all that a restore needs is in the store, unless the store has lost it
 *   B42 no entry counts an object or a chunk that has not been read back
 *   B43 in the end, lost objects that the local log has are back, and the newest moment can be restored
 *   B45 no object of the group, however late it is uploaded, is taken for that of a copy
 */
#ifndef TESTS_SIM_BUCKET_H
#define TESTS_SIM_BUCKET_H

#include "tests/sim/world/world.h"

#define SIM_ARCHIVE_URL "s3://sim"

/* There is one at a time, which all replicas open. */
void bucket_start(struct world *w);
void bucket_free(void);

#endif
