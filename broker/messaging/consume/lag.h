/*
 * lag.h - how far a group is on one queue: offsets, index and last pull put together. All answers about it, and the
 * search for stuck queues, get it from here. From memory; on the leader; loop thread.
 */
#ifndef BROKER_FRONT_LAG_H
#define BROKER_FRONT_LAG_H

#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"
#include "common/protocol/diagnosis.h"

struct group_progress;

#define LAG_QUEUES_AT_ONCE 64u /* so many are looked at in one piece of a long work */

struct lag {
    struct place place;
    const char *client; /* as in struct last_pull, or the consumer that is stuck with a leased message */
    uint64_t position;  /* of the message that the queue waits for; 0: there is none, or its row is cold */
    /* An index row is not in memory, and a time may be too late (state_store_time). Whoever can wait loads the row at
     * cold_offset and asks again. */
    bool cold;
    uint64_t cold_offset;
};

/* `group` has at most GROUP_NAME_MAX bytes. What a drain has copied for it waits in the target, and is no lag here. */
struct lag lag_of(const struct group_progress *group_progress, struct str group, const struct topic *t,
                  uint32_t queue_id);
/* The same by the committed offset, also during a drain: for RocketMQ's tools, and for whoever copies offsets. */
struct lag lag_as_committed(const struct group_progress *group_progress, struct str group,
                            const struct topic *t, uint32_t queue_id);
/* Returns true if the group's offsets on this topic are expected to move, and sets *since_ms to the loop time since
 * when. They are not if it is offline or switched off, or if its members keep their own. */
bool lag_is_at_work(const struct group_progress *group_progress, struct str group, const struct topic *t,
                    uint64_t *since_ms);
struct patience lag_patience(const struct front *f);
bool lag_is_stuck(const struct front *f, const struct lag *lag);

#endif
