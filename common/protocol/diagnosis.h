/*
 * diagnosis.h - why a consumer group is behind on a topic (docs/operate/consumer-lag.md). Pure; any thread.
 *
 * The rule needs nothing but what a leader says of each queue (struct place), so the broker's metrics, mqadmin and the
 * console come to the same result, also in their first second:
 *
 *     struct diagnosis d = {0};
 *     for each queue
 *         diagnosis_add(&d, &place, now_ms, &patience);
 *     struct verdict v = diagnosis_verdict(&d, members_differ);
 */
#ifndef COMMON_DIAGNOSIS_H
#define COMMON_DIAGNOSIS_H

#include "common/protocol/changes.h"

/* This value of place.pop marks a lite group. Queue 0 then has the lag of all its lite topics, and no real offsets. */
#define PLACE_POP_LITE 2u

/* Each is worse than those before it. */
enum lag_state {
    LAG_FINE,
    LAG_RELAYED,         /* no fault: what the group would read is copied into a wider topic */
    LAG_NEVER_COMMITTED, /* there are messages and no offset: the lag is unknown */
    LAG_TOO_SLOW,        /* the offset moves, and the lag does not fall */
    LAG_UNEVEN,          /* one queue holds more than half of the lag */
    LAG_DIFFERING,       /* the members subscribe differently, or messages wait for one that has just left */
    LAG_AHEAD,           /* the offset is behind the queue's end */
    LAG_LOST,            /* the log has forgotten messages that were not consumed */
    LAG_NOBODY,          /* messages wait, and no client is there for them */
    LAG_STUCK,           /* a client is there, and the offset stands still or a message stays unfinished */
    LAG_STATES
};
const char *lag_state_name(enum lag_state state); /* "fine", "tooSlow", ... */

static inline bool lag_is_fault(enum lag_state state)
{
    return state > LAG_RELAYED;
}

/* The defaults of queueStuckMs, queueNobodyMs and queueSlowMs, for brokers that have no such settings. */
#define PATIENCE_DEFAULT ((struct patience){.stuck_ms = 60000, .nobody_ms = 120000, .slow_ms = 600000})

struct verdict {
    enum lag_state state;
    uint64_t since_ms; /* when the behaviour began, not when the patience ended; 0: not known */
};

/* Of one queue; never LAG_UNEVEN. */
struct verdict place_verdict(const struct place *p, uint64_t now_ms, const struct patience *patience);

/* All queues of one group on one topic. Begins zeroed. */
struct diagnosis {
    uint64_t lag, in_flight;
    uint64_t oldest_ms; /* store time of the oldest unconsumed message; 0: there is none */
    uint32_t queues, committed;
    bool pop;                            /* Some queue is consumed by POP. */
    uint64_t retried, max_attempt, kept; /* As in struct place. */
    /* The queue in the worst state; of several, the one with the greatest lag. */
    struct verdict worst;
    uint64_t worst_lag;
    bool worst_is_old; /* its first message has waited for stuck_ms */
};
/* True: this queue is the worst so far. */
bool diagnosis_add(struct diagnosis *d, const struct place *p, uint64_t now_ms,
                   const struct patience *patience);
struct verdict diagnosis_verdict(const struct diagnosis *d, bool members_differ);

/* Where place.growing_ms and place.pace come from. Clients commit every few seconds, so even a healthy lag is a saw
 * tooth; it is therefore looked at only right after a commit, and at most ten times in slow_ms. Begins zeroed. */
struct lag_trend {
    uint64_t looked_ms, offset, end;
    uint64_t growing_ms, pace;
    uint64_t last_pace; /* up to the last look; 0 if the group kept up then */
    uint64_t first_lag; /* at growing_ms */
    uint32_t falls;     /* looks in a row at which the lag had fallen */
};
/* The group has just committed `offset`. now_ms is above 0. */
void lag_trend_note(struct lag_trend *t, uint64_t offset, uint64_t end, uint64_t now_ms, uint64_t slow_ms);

#endif
