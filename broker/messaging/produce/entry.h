/*
 * entry.h - one message as a log entry, and what was in it when the entry comes back applied.
 *
 *   CMD_MESSAGES        it goes to its queue at once
 *   CMD_MESSAGE_LATER   it waits for its time
 *   CMD_HALF_PUT        it waits for its sender's decision
 *
 * The form in which messages wait: parking.h. Loop thread.
 */
#ifndef BROKER_FRONT_ENTRY_H
#define BROKER_FRONT_ENTRY_H

#include "broker/pipeline/message/parking.h"

struct front;

/* An entry's buffer, for propose(). NULL: the properties are missing, or a part of the message is over its limit. */
struct buf *entry_of_message(const struct message *m);
struct buf *entry_of_delayed(const struct front *f, const struct message *m, const struct delay *delay);
struct buf *entry_of_half(const struct front *f, const struct message *m, struct str group);

/* The stored messages in an entry of one of these kinds. Its body is well formed: we made it. */
struct str entry_messages(uint32_t kind, const uint8_t *body, size_t len);
/* When the message of a CMD_MESSAGE_LATER is due. */
uint64_t entry_due_ms(const uint8_t *body);

#endif
