/*
 * retention.h - the replicated clock by which messages age, and where the log ended at which of its times.
 *
 * The clock advances only by time that a replica has measured (broker/storage/retention/age_clock.h), so no wall clock
 * can move it. Its marks cover the whole life of the group, because a topic may keep messages for ever. Old marks are
 * thinned out, which can only make a message seem younger. Loop thread.
 */
#ifndef BROKER_STATE_RETENTION_H
#define BROKER_STATE_RETENTION_H

#include "broker/state/state.h"

/* How long nothing expires in the archive after a restore, or another change of history. */
#define RETENTION_GRACE_MS (UINT64_C(72) * 3600000)

/* The entries up to `index`, which end at `position`, were in the log when the clock showed `clock_ms`. */
struct age_mark {
    dl_pos_t position;
    dl_index_t index;
    uint64_t clock_ms;
};

struct retention_state {
    struct retention_head {
        dl_pos_t measured_from; /* The group reached LEVEL_RETENTION here; 0 if it has not. */
        uint64_t clock_ms;      /* of the last tick; 0 before the first */
        uint64_t epoch;         /* of the last tick */
        uint64_t grace_until_ms;
    } head;
    struct age_mark *marks; /* Positions rise, and times never fall. */
    uint32_t count, cap;
};

const struct retention_head *state_retention(const struct state *s);
/* Returns the last mark of this time or an earlier one. It is all zero if there is none. */
struct age_mark state_mark_at(const struct state *s, uint64_t clock_ms);
/* Returns true if the history changed less than RETENTION_GRACE_MS before this time. */
bool state_is_in_grace(const struct state *s, uint64_t clock_ms);

/* For broker/state: the entry at this position raises the group to LEVEL_RETENTION. */
void retention_table_begin(struct state *s, dl_pos_t position);

#endif
