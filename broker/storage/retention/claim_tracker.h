/*
 * claim_tracker.h - watches which groups use which topics, and decides on the marks that depend on time
 * (broker/state/readers/claim_marks.h). It is a part of reader_tracker.h, which proposes its changes.
 *
 * Time goes in rounds of a minute at most. Each replica notes the first use of a topic by a group in each round, and
 * reports it if a mark is in its way. After each round the leader sweeps the offsets and the marks. It counts a round
 * against a topic only if it has itself seen the group run in that round and the one before. A use that only a follower
 * sees removes the count as soon as it is in the log, which is long before it matters.
 *
 * Loop thread.
 */
#ifndef BROKER_RETENTION_CLAIM_TRACKER_H
#define BROKER_RETENTION_CLAIM_TRACKER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/readers/reader_action.h"
#include "broker/state/tables/topic_use.h"

#define READER_RENEWALS 16u /* A reader that stays is recorded this often within readerExpiryMs. */

struct age_clock;
struct agreement;

/* Queues one of the actions on claims. Returns false if there is no room for it, or the level does not allow it. */
typedef bool (*claim_change_fn)(void *arg, uint32_t topic_uid, struct str group, enum reader_action action,
                                uint64_t time_ms);

struct claim_tracker *claim_tracker_new(const struct front *f, struct age_clock *clock,
                                        const struct agreement *agreement, claim_change_fn change, void *arg);
void claim_tracker_free(struct claim_tracker *c);

/* Notes the first use of a round. Only the next function calls it. */
void claim_tracker_note_use(struct claim_tracker *c, struct str group, const struct topic *t,
                            struct topic_use *use);

/* Notes a use of the topic if the group has offsets on it, and returns true if it has. Every pull comes here. */
static inline bool claim_tracker_on_offsets(struct claim_tracker *c, const struct state *state,
                                            struct str group, const struct topic *topic)
{
    struct topic_use *use = state_topic_use(state, group, topic);
    if (use && use->round != *(const uint32_t *)c)
        claim_tracker_note_use(c, group, topic, use);
    return use != NULL;
}

/* A member is running, and reads this topic. That is NULL for a plain light queue, or if it is not on this broker. */
void claim_tracker_on_topic(struct claim_tracker *c, struct str group, const struct topic *topic);
/* A member is running, and it is not known what it reads. */
void claim_tracker_on_group(struct claim_tracker *c, struct str group);
/* A follower has seen the group, on this topic unless its uid is 0. */
void claim_tracker_on_report(struct claim_tracker *c, struct str group, uint32_t topic_uid);

#endif
