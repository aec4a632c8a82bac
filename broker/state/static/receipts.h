/*
 * receipts.h - what two groups record about messages that pass from one's outbox to the other. With that, the sender
 * repeats what the receiver has lost by a change of history (broker/cluster/static/resends.h). Loop thread.
 */
#ifndef BROKER_STATE_STATIC_RECEIPTS_H
#define BROKER_STATE_STATIC_RECEIPTS_H

#include "broker/state/static/static.h"

#define RECEIPTS_MAX        65536u /* This is enough for all lanes, in both directions, with 512 other groups. */
#define RECEIPT_NOT_REWOUND UINT64_MAX

struct receipt_id {
    uint8_t is_outgoing; /* The outbox is this group's. */
    uint8_t lane;        /* the queue of the outbox */
    char peer[STATIC_NAME_MAX + 1];
};

struct receipt {
    struct receipt_id id;
    uint64_t epoch; /* of the peer's history */
    /* Incoming: this group has what it was sent before this offset.
     * Outgoing: the lowest offset to which the lane has gone back for this peer. */
    uint64_t offset;
};

/* Returns false if the name or the lane is impossible. */
bool receipt_id_make(struct receipt_id *id, bool is_outgoing, struct str peer, int64_t lane);
/* Both return NULL if there is none. The result is lent until the next state_apply. */
const struct receipt *state_receipt(const struct state *s, const struct receipt_id *id);
const struct receipt *state_receipt_after(const struct state *s, const struct receipt *previous_or_null);

#endif
