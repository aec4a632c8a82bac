/*
 * round.h - selects and reads the messages for one pop, and plans the lease steps that take them.
 *
 * Expired leases come before new messages. Rounds begin at a different queue each time, or by priority at the highest.
 * The steps are claimed as they are planned, so the caller must propose them. Loop thread.
 */
#ifndef BROKER_POP_ROUND_H
#define BROKER_POP_ROUND_H

#include "broker/messaging/pop/round_result.h"

/* Builds a round, and hands it to `done`, from within this call or later. The pop's topic must exist. */
void round_start(struct pop *pop, bool by_priority, void (*done)(struct round *round));
/* Frees it, but not its pop. */
void round_free(struct round *round);

#endif
