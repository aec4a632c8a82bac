/*
 * history_change.h - the last change of the group's history, and the readers that are known to have followed it.
 *
 * An epoch begins with the first entry of its term (dledger/core/epoch.h). Each replica notices that by itself. From
 * LEVEL_READERS on the leader also records it with HISTORY_CHANGE, so that it outlasts restarts and snapshots.
 * broker/messaging/consume/rewind.h says what follows for consumers. Loop thread.
 */
#ifndef BROKER_STATE_READERS_HISTORY_CHANGE_H
#define BROKER_STATE_READERS_HISTORY_CHANGE_H

#include "broker/state/state.h"

#define HISTORY_READERS_MAX \
    200000u /* Further ones are not recorded, and may be sent back again after a failover. */

struct history_change {
    uint64_t epoch; /* of the last applied entry */
    /* The log before this position is common to this history and all that readers may still be in. It is 0 if this
     * replica has not seen an unrecorded change happen. */
    dl_pos_t position;
    uint64_t since_ms; /* when it was recorded; 0: not yet */
};

/* One client on one queue. Its offsets above stale_offset and up to confirmed_offset are of the current history. */
struct history_reader {
    uint64_t key;
    uint64_t stale_offset, confirmed_offset;
};

/* Returns false if the history has never changed, or the change has expired. */
bool state_history_change(const struct state *s, struct history_change *out);
/* Returns NULL unless the reader is known in the current epoch. Lent until the next state_apply. */
const struct history_reader *state_history_reader(const struct state *s, uint64_t key);

/* ---- for broker/state ---- */

struct history_table {
    struct history_change recorded; /* since_ms 0: there is none, or it has expired */
    dl_pos_t unrecorded_position;   /* It is this replica's own observation, and apply never reads it. */
    struct history_row *readers;    /* a hash table */
};

/* Call before an entry of another term than the last one is applied. */
void history_change_on_term(struct state *s, dl_term_t term);

#endif
