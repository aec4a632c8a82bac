/*
 * scrubber.h - reads all that this replica keeps, again and again, past the page cache: a sector that nobody reads must
 * be found before the other copies have rotted, too. Loop thread; the reading is done by workers, one job at a time.
 *
 * A pass: hard state, LMDB, segments with their index files, index blocks. It keeps to scrubBytesPerSecond, and the
 * next one begins scrubPauseMs later. In between there is nothing but one timer.
 */
#ifndef BROKER_SCRUBBER_H
#define BROKER_SCRUBBER_H

#include "broker/state/checkpoint/checkpoint.h"
#include "broker/storage/repair/mender.h"

struct scrubber;
struct damage;

/* `worker` reads LMDB's file, which may take long. */
struct scrubber *scrubber_new(const struct front *front, struct damage *damage, struct checkpoint *checkpoint,
                              struct worker *worker, struct mender *mender);
/* Stop it before store, state or transport are closed. Free it only after the workers' last callbacks have run. */
void scrubber_stop(struct scrubber *s);
void scrubber_free(struct scrubber *s);

#endif
