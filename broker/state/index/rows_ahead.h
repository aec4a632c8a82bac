/* rows_ahead.h - loads index blocks before a consumer with a backlog asks for them; see load.c. Loop thread. */
#ifndef BROKER_STATE_INDEX_ROWS_AHEAD_H
#define BROKER_STATE_INDEX_ROWS_AHEAD_H

#include "broker/state/state.h"

/* Begins to load the local blocks that hold `count` rows from this offset on. It is only a hint: it loads a few blocks
 * at most, and none while many loads wait. The queue and the rows need not exist. */
void state_load_rows_ahead(struct state *s, struct str topic, uint32_t queue_id, uint64_t from,
                           uint32_t count);

#endif
