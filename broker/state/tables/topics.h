/* topics.h - the capacity of the topic table. state.h has the functions that read topics. Loop thread. */
#ifndef BROKER_STATE_TABLES_TOPICS_H
#define BROKER_STATE_TABLES_TOPICS_H

#include "broker/state/state.h"

/* Returns false if apply would refuse a new topic with this many queues, because of the level's limits. */
bool state_has_room_for_topic(const struct state *s, uint32_t queues);

#endif
