/*
 * rot.h - disks that give back other bytes than they took: records, heads and index files of segments, the file with
 * term and vote, index blocks, the checkpoint, and snapshots on their way. Often only the medium is wrong while the
 * page cache still has the right bytes. The rule (tests/sim/README.md):
 *
 *   D1  healed, every rotten byte that a member still keeps has been put right, without anybody's help
 *
 * For that the bytes themselves are looked at; the product is not asked what it has repaired.
 */
#ifndef TESTS_SIM_ROT_H
#define TESTS_SIM_ROT_H

#include "tests/sim/checks/roster.h"

struct rot *rot_new(struct world *w); /* given back with free() */

/* Damage something that this replica, which runs, keeps; or a snapshot that it is fetching, or has made. */
void rot_store(struct rot *rot, struct replica *r);
void rot_snapshot(struct rot *rot, struct replica *r);
/* Ends the replica's process as replica_crash does, and damages the last entry that it had reported durable. */
void rot_last_batch(struct rot *rot, struct replica *r, double keep, uint64_t down_us);

/* Replicas with damage: until they run, and it is gone. */
set_t rot_who(struct rot *rot);
/* The same for one, as of the newest call of rot_who; costs nothing. */
bool rot_may_have(const struct rot *rot, const struct replica *r);
/* Notes rot that is back, because a power cut has undone the removal of its file. */
void rot_on_start(struct rot *rot, struct replica *r);

#endif
