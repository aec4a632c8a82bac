/*
 * once.h - the handler runs once for each key, though messages come twice (lmq_consumer_set_once). It stands between
 * the pull and the tray, and between the program's "consumed" and the offset; the handout knows nothing of it:
 *
 *   pull -> pq->unchecked --- first of its key, which is not finished ---> tray -> program
 *                |                                                                    | consumed
 *                +--- its key is finished ---> waits until the key is on disk <-------+
 *                                                           |
 *                                                  freed: the offset passes it
 *
 * All messages in memory with one key stand in line at its `claim`, in the order in which they were pulled, and only
 * the first may go to the program. It leaves the line when it is consumed, has gone back to the broker, or is forgotten
 * with its queue. A message only ever waits for one that was pulled before it, so no two wait for each other.
 *
 * [loop] unless it says otherwise. The table is read and written by threads of its own.
 */
#ifndef CLIENT_ONCE_H
#define CLIENT_ONCE_H

#include "client/consumer/consuming.h"

/* ---- the program's thread ---- */

/* Open the table: c->once. Before the consumer joins its client. */
lmq_status once_start(struct lmq_consumer *c, lmq_error *error);
/* Wait until all keys that the client's thread knows as finished are on disk. LMQ_TIMEOUT; LMQ_IO: writing fails. */
lmq_status once_await(struct lmq_consumer *c, uint64_t end_ms, lmq_error *error);
/* When no queue is left. Does nothing without c->once. */
void once_stop(struct lmq_consumer *c);

/* ---- the client's thread ---- */

/* In place of tray_put, for messages that have just been pulled. */
void once_check(struct process_queue *pq, struct item_list *fresh);
/* In place of item_free, when the program has consumed it. QUEUE_ANSWERED follows. */
void once_consumed(struct item *i);
/* It is about to be freed. Does nothing for a consumer without a table. */
void once_forget(struct item *i);
/* Keys of this queue are being written. Its last commit waits for that, because the offset can then pass their
 * messages. */
bool once_is_writing(const struct process_queue *pq);

#endif
