/*
 * expiry.h - checks retention by age, on the messages of SIM_TOPIC. In such a run messages age EXPIRY_SPEED times
 * as fast as all other time passes, and nothing else deletes them. Half of these runs have an archive. The rules
 * (tests/sim/README.md):
 *
 *   B39 No message is deleted before fileReservedTime is over, or by a decision outside the hours of deleteWhen. Once
 *       the faults have stopped, a message goes that is older than the newest by fileReservedTime and twice the ten
 *       minutes to which the log's age is known. If the producers paused after it, its age counts from the end of that
 *       pause. The 64 KiB of the log, the size of the smallest segment, before the newest message or the oldest owed
 *       one may stay. So may an archive object with an owed message, and archived messages after a change of history,
 *       whose period of grace outlasts the run.
 *   B44 The same holds, by true time, while wall clocks step forward and back, and while the file of one replica has a
 *       shorter retention than the others.
 */
#ifndef TESTS_SIM_EXPIRY_H
#define TESTS_SIM_EXPIRY_H

#include "common/protocol/message.h"
#include "dledger/core/types.h"
#include "tests/sim/world/world.h"

#define EXPIRY_SPEED 600u
#define EXPIRY_HOURS 2u                                    /* fileReservedTime */
#define EXPIRY_WHEN  "00;02;04;06;08;10;12;14;16;18;20;22" /* deleteWhen */

/* Returns the checker, or NULL in a run without retention by age. The other functions do nothing with NULL. */
struct expiry_check *expiry_new(struct world *w);
/* Returns the retention in the file of a replica. */
int64_t expiry_hours_of(const struct world *w, dl_peer_t id);
/* Records a message when the first replica applies it. */
void expiry_on_stored(struct expiry_check *x, const struct message *m, dl_pos_t position);
/* The leader whose code is running decides to delete a part of the log. */
void expiry_on_decided(struct expiry_check *x);
/* The first replica applies the deletion of the log before this position. */
void expiry_on_deleted(struct expiry_check *x, dl_pos_t before);
/* Returns the position before which the messages have expired, or 0. */
dl_pos_t expiry_deleted_before(const struct expiry_check *x);

#endif
