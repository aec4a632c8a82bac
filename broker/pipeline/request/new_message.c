/* new_message.c - see new_message.h. */
#include "broker/pipeline/request/new_message.h"

#include "dledger/node.h"

struct buf *new_message_entry(const struct new_message *message)
{
    struct buf *entry = buf_new(DL_RECORD_HEAD + message->size);
    entry->len = entry->cap;
    new_message_encode(message, false, entry->data + DL_RECORD_HEAD);
    return entry;
}
