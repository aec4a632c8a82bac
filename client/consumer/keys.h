/*
 * keys.h - which messages of a queue wait for an earlier one with the same sharding key. Those without a key count as
 * one key.
 *
 * A message has its key from keys_enter to keys_leave; the first one may be given, the others wait behind it. All is
 * guarded by the handout's mutex.
 */
#ifndef CLIENT_KEYS_H
#define CLIENT_KEYS_H

#include "client/message/item.h"

/* True: nothing holds this message back. Else it is ITEM_BEHIND now. */
bool keys_enter(struct key **keys, struct item *i);
/* Returns the item that holds back the later messages of this message's key, or NULL. */
struct item *keys_first(struct key *keys, const struct lmq_message *m);
/* It is finished. Returns the next message of its key, IDLE; or NULL. */
struct item *keys_leave(struct key **keys, struct item *i);
/* Takes an item that is ITEM_BEHIND out of its key. It becomes IDLE. */
void keys_remove(struct item *i);
/* What is behind becomes IDLE and has no key any more. */
void keys_take_back(struct key *keys);
/* The same for one key; the items are appended to `to`. */
void keys_withdraw(struct key *key, struct item_list *to);
/* Forget all keys. Messages that still have one must be freed and not be used again. */
void keys_clear(struct key **keys);

#endif
