/*
 * faults.h - what goes wrong, drawn from the seed: crashes, power cuts (also in the middle of a write),
 * partitions of every shape, pauses, hand-overs, and disks that hang, fill, rot or are lost.
 */
#ifndef TESTS_SIM_FAULTS_H
#define TESTS_SIM_FAULTS_H

#include "dledger/net/transport.h"
#include "tests/sim/world/world.h"

void faults_start(struct world *w);
/* A replica has removed entries from its log that were on its disk. */
void faults_on_log_cut(struct world *w, struct replica *r);
/* A process is about to start, perhaps with a snapshot. */
void faults_on_start(struct world *w, struct replica *r, bool installs);
/* It has renamed a part of a snapshot, or its state, and not synced that yet. */
void faults_on_rename(struct world *w, struct replica *r);
/* It is about to hear a question of another replica; or the answer to its own. */
void faults_on_fetch(struct world *w, struct replica *r, const struct dl_fetch *fetch);
void faults_on_answer(struct world *w, struct replica *r, const struct dl_fetch *fetch);
/* This leader is about to be asked for other members. */
void faults_on_change(struct world *w, struct replica *r);
/* It is about to lose power with ASYNC_FLUSH. False: the group could not bear that, so only its process is to end. */
bool faults_allow_fence(struct world *w, struct replica *r);
/* End all faults and let every process come back. */
void faults_heal(struct world *w);

#endif
