/* delivery.h - proposes the steps of a round, and answers its pop when they are committed. Loop thread. */
#ifndef BROKER_POP_DELIVERY_H
#define BROKER_POP_DELIVERY_H

#include "broker/messaging/pop/round.h"

/* Takes over a complete round and its pop. A pop that gets no message waits, or is queued for another round. */
void delivery_start(struct round *round);

#endif
