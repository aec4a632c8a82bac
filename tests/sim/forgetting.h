/*
 * forgetting.h - the log forgets its oldest part. Here is what the leader does for that in
 * broker/retention/retention.c: it proposes CMD_LOG_FORGET, more often than that, and up to the last thing allowed.
 * What every replica then does with its files is in replica.c. The rules (docs/internals/testing.md):
 *
 *   R11 replicas that have applied the same keep the log from the same position on, also after a restart
 *   B15 the log is not forgotten beyond what a replica has on its disk, unless that one is away or has lost its disk
 */
#ifndef TESTS_SIM_FORGETTING_H
#define TESTS_SIM_FORGETTING_H

#include "broker/state/state.h"
#include "dledger/node.h"
#include "tests/sim/world.h"

struct forgetting;

struct forgetting *forgetting_new(struct world *w);
void forgetting_start(struct forgetting *f);
void forgetting_free(struct forgetting *f);

/* A replica has applied CMD_LOG_FORGET. From where on it is to keep the log, by all such entries until now. */
dl_pos_t forgetting_on_apply(struct forgetting *f, struct replica *r, const struct dl_entry *e,
                             const struct state_result *result);
/* A replica has loaded its checkpoint. */
void forgetting_look(struct forgetting *f, struct replica *r);

#endif
