/* reconsume_times.h - tells a consumer how often a message was delivered before, in the copy that it is sent. */
#ifndef BROKER_POP_RECONSUME_TIMES_H
#define BROKER_POP_RECONSUME_TIMES_H

#include "common/protocol/message.h"

/* Overwrites the reconsumeTimes of a message that was decoded from `messages`. */
static inline void pop_set_reconsume_times(struct buf *messages, const struct message *m, int32_t times)
{
    /* The field stands before preparedTransactionOffset (8 bytes) and the body's length (4). */
    size_t field = (size_t)((const uint8_t *)m->body.p - messages->data) - 16;
    put_be32(messages->data + field, (uint32_t)times);
}

#endif
