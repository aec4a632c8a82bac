/*
 * retired.h - the queues at or above a topic's readQueueNums in which a group still has messages.
 *
 * RocketMQ's tools shrink a topic at once, and may give it more write queues than read queues. Routes then hide such
 * queues. POP consumers get their messages all the same, and every group's lag counts them. Loop thread.
 */
#ifndef BROKER_CONSUME_RETIRED_H
#define BROKER_CONSUME_RETIRED_H

#include "broker/state/state.h"

/* Returns how many queues, from 0 on, a pop of this group must visit. It is at least t->read_queues. */
uint32_t retired_queues_to_pop(const struct state *s, struct str group, const struct topic *t);
/* Returns how many queues, from 0 on, make up the group's lag. It is at least t->read_queues. */
uint32_t retired_queues_to_count(struct state *s, struct str group, const struct topic *t);

#endif
