/*
 * verdicts.h - whether a group has consumed a message, from replicated state alone: its offset, its leases, and the
 * dispositions (broker/state/tables/dispositions.h). Every replica gives the same verdict. Loop thread.
 */
#ifndef BROKER_STATE_READERS_VERDICTS_H
#define BROKER_STATE_READERS_VERDICTS_H

#include "broker/state/tables/dispositions.h"

struct message_verdict {
    bool is_pending; /* The group has yet to get or to acknowledge it, perhaps for a second time. */
    bool has_kind;   /* It is false only for a pending message with no past. */
    /* DISPOSITION_CONSUMED also stands for a message that was filtered out, or sent back to be retried. */
    enum disposition_kind kind;
    uint64_t earliest_ms, latest_ms; /* of the record, or 0 */
};

/* The verdict is meaningless for an offset below the queue's minimum, whose records may be gone. */
struct message_verdict state_verdict(const struct state *s, const struct disposition_queue *q,
                                     uint64_t offset);

#endif
