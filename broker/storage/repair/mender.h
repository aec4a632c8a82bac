/*
 * mender.h - repairs damaged records and index blocks in place, with another replica's copy. Suspects are reported by
 * whoever reads: the scrubber, a pull, a push to a follower. Loop thread.
 *
 * One suspect at a time is read again from the medium. If it is damaged, that is noted (damage.h), the other
 * replicas are asked in turn for their copy, and that is written in its place and read back. One that nobody can mend
 * goes to the end of the queue, and stays until somebody can, or retention forgets it. No leader is needed.
 */
#ifndef BROKER_MENDER_H
#define BROKER_MENDER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

struct mender;
struct damage;

struct mender *mender_new(const struct front *front, struct damage *damage);
/* Stop it before store, state or transport are closed. Free it only after the workers' last callbacks have run. */
void mender_stop(struct mender *m);
void mender_free(struct mender *m);

/* A suspicion that is known already, or finds no room, is dropped: the next reader brings it again. */
void mender_suspect_log(struct mender *m, dl_pos_t pos);
void mender_suspect_block(struct mender *m, struct block_name block);
bool mender_has_room(const struct mender *m);

#endif
