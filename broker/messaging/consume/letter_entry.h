/* letter_entry.h - builds an entry that stores a message as a dead letter, together with a command. Loop thread. */
#ifndef BROKER_CONSUME_LETTER_ENTRY_H
#define BROKER_CONSUME_LETTER_ENTRY_H

#include "broker/pipeline/context/context.h"
#include "broker/pipeline/request/propose.h"
#include "common/protocol/message.h"

/* Returns the entry, for propose_buf. `attempts` is added to the message's count of deliveries. If the group has no
 * dead-letter topic yet, that is proposed now, and so applied first. */
struct buf *letter_entry_pack(const struct front *f, ProtobufCMessage *command, struct str group,
                              const struct message *original, uint32_t attempts);

#endif
