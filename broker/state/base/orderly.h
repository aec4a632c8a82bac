/*
 * orderly.h - tells whether a topic's order is in use, and has the catalogue publish that when it changes.
 *
 * Other broker groups then keep the topic's queues in its route while this one is down, and refuse to change theirs. A
 * lock or a lease that goes without its consumer group is noticed only at the topic's next change. Loop thread.
 */
#ifndef BROKER_STATE_ORDERLY_H
#define BROKER_STATE_ORDERLY_H

#include "broker/state/state.h"

/* Returns true if the topic, which must be the state's own, has queue locks or FIFO pops. */
bool topic_has_orderly_consumers(const struct topic *t);
/* Returns true if it has those, or if it is ordered or the parent of lite topics, and has ever had a message. */
bool topic_order_is_in_use(const struct topic *t);
/* Returns true if any of its queues has ever had a message. */
bool topic_was_written(const struct topic *t);

/* Returns true if the topic has the order flag or the type FIFO. */
static inline bool topic_is_ordered(const struct topic *t)
{
    return t->order || (t->attributes && strstr(t->attributes, "\"FIFO\""));
}

/* ---- for apply ---- */

struct topic_rec;

struct orderly_topics {
    const struct topic **at;
    uint32_t count, cap;
};

/* Call this before the topic gets a lock or a FIFO lease. */
void orderly_note_use(struct state *s, const struct topic *t);
/* Returns the topics whose order is in use, for orderly_publish. No topic may be deleted in between. */
struct orderly_topics orderly_list(const struct state *s);
/* Returns only those with orderly consumers, without a visit to all topics. Deleting a group can change no others. */
struct orderly_topics orderly_list_consumed(struct state *s);
/* Publishes those of them whose order is still in use, or else the others, and frees the list. */
void orderly_publish(struct state *s, struct orderly_topics topics, bool is_in_use);
/* Adds the topic to state.orderly_topics, if it is not there. Call this for each new or loaded lock and FIFO queue. */
void orderly_track(struct state *s, struct topic_rec *t);
/* Takes it out, if it is there. Call this before the topic is deleted. */
void orderly_untrack(struct state *s, struct topic_rec *t);

#endif
