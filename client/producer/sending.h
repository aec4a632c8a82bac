/* sending.h - the door of sending.c: the client's thread sends what producer.c has prepared. */
#ifndef CLIENT_SENDING_H
#define CLIENT_SENDING_H

#include "client/spool/spooler.h"

/* Choose a queue, send, and call `callback`; then the memory is free. [loop] */
void sending_begin(void *arg);
/* Make the send of one message; *out is for free(), and is not set after an error. In producer.c; any thread. */
lmq_status producer_prepare(struct lmq_producer *p, const lmq_message *message, struct sending **out,
                            lmq_error *error);
/* Wait for room until the send's deadline, or LMQ_BUSY. After LMQ_OK it must be begun. In producer.c; any thread. */
lmq_status producer_take_room(struct lmq_producer *p, const struct sending *s, lmq_error *error);
/* Take room for it, and have it begun. It is gone either way: it ends with its callback, or, when there is no room in
 * time, here. In producer.c; any thread. */
lmq_status producer_hand_over(struct lmq_producer *p, struct sending *s, lmq_error *error);
/* The send whose callback runs is over: its room is free before the callback returns. Producer locked. */
void sending_give_back(struct lmq_producer *p);
/* How sends come back from the local spool. */
extern const struct spooler_ops sending_spooler_ops;

#endif
