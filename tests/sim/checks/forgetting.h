/*
 * forgetting.h - watches the product's retention (broker/retention), by which the log forgets its oldest part. The
 * rules (tests/sim/README.md):
 *
 *   R11 replicas that have applied the same keep the log from the same position on, also after a restart
 *   B15 the log is not forgotten beyond what a replica has on its disk, unless that one is away, has lost its disk,
 *       needs a snapshot anyway or has stalled, or the leader's disk is nearly full
 */
#ifndef TESTS_SIM_FORGETTING_H
#define TESTS_SIM_FORGETTING_H

#include "broker/state/state.h"
#include "dledger/node.h"
#include "tests/sim/world/world.h"

struct forgetting;

struct forgetting *forgetting_new(struct world *w);
void forgetting_free(struct forgetting *f);

/* A replica has applied CMD_LOG_FORGET. From where on it is to keep the log, by all such entries until now. */
dl_pos_t forgetting_on_apply(struct forgetting *f, struct replica *r, const struct dl_entry *e,
                             const struct state_result *result);
/* The same by all entries that any replica has applied. */
dl_pos_t forgetting_begin(const struct forgetting *f);
/* A replica has loaded its checkpoint. */
void forgetting_look(struct forgetting *f, struct replica *r);

#endif
