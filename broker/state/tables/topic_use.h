/* topic_use.h - what one replica notes beside a group's offsets on a topic (offsets.c). Loop thread. */
#ifndef BROKER_STATE_TABLES_TOPIC_USE_H
#define BROKER_STATE_TABLES_TOPIC_USE_H

#include "broker/state/state.h"

/* What this replica has seen of a group that has offsets on a topic. It lies with the offsets, which every pull looks
 * up anyway, but is not replicated: it belongs to claim_tracker.c, and apply only clears `round`. */
struct topic_use {
    uint32_t round;   /* of the last use; 0 if there was none since the start, or since a release */
    bool awaits_mark; /* A mark has been proposed, and may not have been applied yet. */
    uint64_t idle_ms; /* It is not part of CLAIM_MARK_IDLE yet. */
};

/* Returns NULL if the group has no offsets on the topic. */
struct topic_use *state_topic_use(const struct state *s, struct str group, const struct topic *t);

#endif
