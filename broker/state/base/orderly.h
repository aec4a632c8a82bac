/*
 * orderly.h - tells whether a topic is consumed in order, and has the catalogue publish that when it changes.
 *
 * Other broker groups then keep the topic's queues in its route while this one is down. A lock or a lease that goes
 * without its consumer group is noticed only at the topic's next change. Loop thread.
 */
#ifndef BROKER_STATE_ORDERLY_H
#define BROKER_STATE_ORDERLY_H

#include "broker/state/state.h"

/* Returns true if the topic, which must be the state's own, has queue locks or FIFO pops. */
bool topic_has_orderly_consumers(const struct topic *t);

/* ---- for apply ---- */

struct orderly_topics {
    const struct topic **at;
    uint32_t count, cap;
};

/* Call this before the topic gets a lock or a FIFO lease. */
void orderly_note_use(struct state *s, const struct topic *t);
/* Returns the topics that have orderly consumers, for orderly_publish. No topic may be deleted in between. */
struct orderly_topics orderly_list(const struct state *s);
/* Publishes those of them that still have some, or those that have none left, and frees the list. */
void orderly_publish(struct state *s, struct orderly_topics topics, bool with_consumers);

#endif
