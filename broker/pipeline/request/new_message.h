/* new_message.h - a message that is within its limits, and the form in which it goes into an entry. */
#ifndef BROKER_REQUEST_NEW_MESSAGE_H
#define BROKER_REQUEST_NEW_MESSAGE_H

#include "broker/state/base/compact.h"

struct new_message {
    const struct message *m;
    const struct added_properties *added; /* It is NULL unless the form is the compact one. */
    size_t size;
};

/* In RocketMQ's form, the message is sealed only with `seals`. */
static inline void new_message_encode(const struct new_message *message, bool seals, uint8_t *dst)
{
    if (message->added)
        compact_encode(message->m, message->added, message->size, dst);
    else if (seals)
        message_encode_sealed(message->m, dst);
    else
        message_encode(message->m, dst);
}

/* Returns an entry that has only this message, for `propose`. */
struct buf *new_message_entry(const struct new_message *message);

#endif
