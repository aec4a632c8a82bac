/*
 * peer_groups.h - how far each other broker group has been asked for the consumer groups of our topics.
 *
 * Topic uids only grow, so one number for each peer tells it. broker/cluster/registration/introducer.h asks, and
 * proposes CMD_PEER_GROUP_PUT. Loop thread; pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_READERS_PEER_GROUPS_H
#define BROKER_STATE_READERS_PEER_GROUPS_H

#include "broker/state/state.h"

#define PEER_GROUPS_MAX     4096u /* Limits the rows. Apply enforces it. */
#define PEER_GROUP_NAME_MAX 255u
#define PEER_GROUPS_LETTER  'B'

struct peer_group {
    char name[PEER_GROUP_NAME_MAX + 1];
    uint32_t answered_uid; /* It has answered for the topics up to this one. */
    uint32_t met_uid; /* The topics up to this one were here before it was known, and do not wait for it. */
    uint64_t missing_ms; /* The wall-clock time since which it owes an answer, or 0. */
};

struct peer_groups {
    struct peer_group *rows;
    uint32_t count, capacity;
    /* The topics up to this one predate LEVEL_READERS, or were imported with their offsets. */
    uint32_t exempt_uid;
};

const struct peer_groups *state_peer_groups(const struct state *s);
/* Returns true if a broker group has yet to say who reads the topic, which may be NULL. A consumer group without an
 * offset may then be an old reader of the topic, and must start at the first message. */
bool state_awaits_peer_group(const struct state *s, const struct topic *t);

/* For apply, in meta.c: no answers are owed for the topics that exist now. */
void peer_groups_exempt_topics(struct state *s);

#endif
