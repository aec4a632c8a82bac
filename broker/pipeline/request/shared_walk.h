/*
 * shared_walk.h - presents each send of an applied, well-formed shared entry as the entry and the result that it would
 * have had alone. They are lent, like those of the whole.
 */
#ifndef BROKER_REQUEST_SHARED_WALK_H
#define BROKER_REQUEST_SHARED_WALK_H

#include "broker/state/messages.h"
#include "dledger/node.h"

struct shared_walk {
    struct dl_entry entry;
    struct state_result result;
    uint32_t left_bytes, index; /* private */
};

static inline struct shared_walk shared_walk_of(const struct dl_entry *whole,
                                                const struct state_result *result)
{
    struct shared_walk walk = {.entry = *whole, .result = *result, .left_bytes = dl_entry_body_len(whole)};
    walk.entry.kind &= ~CMD_SHARED_BIT;
    walk.entry.len = DL_RECORD_HEAD;
    return walk;
}

/* Steps to the first or the next send. Returns false after the last. */
static inline bool shared_walk_next(struct shared_walk *walk)
{
    if (walk->left_bytes == 0)
        return false;
    struct dl_entry *e = &walk->entry;
    e->pos += dl_entry_body_len(e);
    e->offset += dl_entry_body_len(e);
    e->len = DL_RECORD_HEAD + get_be32(dl_entry_body(e));
    walk->left_bytes -= dl_entry_body_len(e);
    messages_select_result(&walk->result, walk->index++);
    return true;
}

#endif
