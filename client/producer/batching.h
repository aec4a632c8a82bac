/*
 * batching.h - with batchMaxDelayMs, messages for one queue wait for each other and leave as one request.
 *
 * Order: a queue has one open batch at most, and whatever cannot join it makes it leave first.
 * De-duplication: a broker knows a batch by the ids of all its messages together
 * (docs/internals/design/producing.md). So a batch that has left is never changed or taken apart: it is a `struct
 * sending` of its own, and is repeated as it is.
 *
 * Called by sending.c and producer.c, on the client's thread.
 */
#ifndef CLIENT_BATCHING_H
#define CLIENT_BATCHING_H

#include "client/state/outgoing.h"

/* A message that may go to any queue joins an open batch of its topic, if there is one. Choosing queues in turn would
 * spread few messages over many small batches. */
bool batching_join_any(struct sending *s);
/* Its queue has been chosen, for the first time. `send` gets it, or a batch with it in `members`, now or later. */
void batching_add(struct sending *s, void (*send)(struct sending *s));
/* All open batches of a struct lmq_producer leave. */
void batching_flush(void *producer);

#endif
