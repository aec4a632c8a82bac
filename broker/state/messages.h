/*
 * messages.h - applies the entries that hold nothing but messages: one send, or the sends of one turn of the leader.
 *
 * A shared entry costs one record header, one checksum and one step of replication for all its sends. Each of them is
 * applied as if it were an entry of its own, and may be refused or found to be a repetition alone. Loop thread.
 */
#ifndef BROKER_STATE_MESSAGES_H
#define BROKER_STATE_MESSAGES_H

#include "broker/state/state.h"

struct entry;

/* For apply.c. */
void messages_apply(struct state *s, const struct entry *e);

/* `result` is a copy of that of a shared entry. This makes it the result of the send with this index. */
void messages_select_result(struct state_result *result, uint32_t index);

#endif
