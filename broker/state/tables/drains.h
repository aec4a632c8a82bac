/*
 * drains.h - the table of drains. A *drain* copies the messages of one topic into a new, wider one
 * (docs/operate/consumer-lag.md).
 *
 *   START --> running <-- PAUSE, RESUME --> paused -- FOLD --> folding -- FINISH --> folded        CANCEL: the row goes
 *
 * One entry, DRAIN_COPY, stores copies and moves the drain's offsets, and only if these are where its proposer saw
 * them. So each message is copied once, whoever leads (broker/messaging/scaling/drainer.h).
 *
 * START makes the target, and makes it read-only. So drains cannot form a cycle, and to consume the target is to
 * consume exactly the source from `switched` to `next`. The group's offsets on the source move there at FINISH and no
 * sooner: if the drain is cancelled or its target deleted, the group misses nothing.
 *
 * Loop thread. Pointers are lent until the next state_apply.
 */
#ifndef BROKER_STATE_DRAINS_H
#define BROKER_STATE_DRAINS_H

#include "broker/state/state.h"
#include "proto/command.pb-c.h"

#define DRAINS_MAX       64u   /* folded ones count until their target is deleted */
#define DRAIN_QUEUES_MAX 256u  /* of a source */
#define DRAIN_WIDTH_MAX  1024u /* queues of a target */
#define DRAIN_KEY_MAX    127u

/* The numbers of both are on disk. */
enum drain_action { DRAIN_START, DRAIN_PAUSE, DRAIN_RESUME, DRAIN_FOLD, DRAIN_CANCEL, DRAIN_FINISH };
enum drain_phase { DRAIN_RUNNING, DRAIN_PAUSED, DRAIN_FOLDING, DRAIN_FOLDED, DRAIN_CANCELLED };

struct drain {
    char target[TOPIC_NAME_MAX + 1]; /* first, see sorted.h */
    const struct topic *source;
    char group[GROUP_NAME_MAX + 1];   /* whose backlog it is; "": all of the source */
    char readers[GROUP_NAME_MAX + 1]; /* the group that consumes the target, or "" */
    char key[DRAIN_KEY_MAX + 1];      /* see broker/messaging/scaling/drain_batch.h */
    enum drain_phase phase;
    uint32_t width; /* queues of the target */
    uint32_t rate;  /* messages a second; 0: no limit */
    uint64_t started_ms;
    uint64_t copied, keyless, expired; /* messages */
    /* Offsets of the source: the point of switch, and what is copied next. 0 for queues that it may get later. */
    uint64_t switched[DRAIN_QUEUES_MAX], next[DRAIN_QUEUES_MAX];
};

/* How many queues of its source a drain copies: all, unless the source was widened by force. */
static inline uint32_t drain_queues(const struct drain *d)
{
    return d->source->queue_count < DRAIN_QUEUES_MAX ? d->source->queue_count : DRAIN_QUEUES_MAX;
}

/* Until then the point of switch follows the group's offsets. */
static inline bool drain_has_begun(const struct drain *d)
{
    return d->phase != DRAIN_PAUSED || d->copied > 0;
}

/* NULL: there is none. */
const struct drain *state_drain(const struct state *s, struct str target);
const struct drain *state_drain_at(const struct state *s, uint32_t place);
const struct drain *state_drain_after(const struct state *s, struct str target); /* as state_topic_after */
/* The drain that has taken over what the group would read of the topic. */
const struct drain *state_drain_of(const struct state *s, struct str group, uint32_t topic_uid);
/* Messages in the target that the readers have not committed; 0 without readers. */
uint64_t state_drain_unread(const struct state *s, const struct drain *d);
/* What the command would make of its drain. ERR_INVALID, ERR_NOT_FOUND: apply would refuse it with these words. */
int state_drain_plan(const struct state *s, const Ledgermq__Command__DrainChange *change, struct drain *out,
                     struct err *err) MUSTCHECK;

#endif
