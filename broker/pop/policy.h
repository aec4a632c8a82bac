/* policy.h - reads what the configuration of a group and a topic says about POP. Pure functions. */
#ifndef BROKER_POP_POLICY_H
#define BROKER_POP_POLICY_H

#include "broker/state/state.h"

/* Returns the delay in ms after a failed delivery, by the group's groupRetryPolicy. The first attempt is 1. Without a
 * group or a policy it grows from 10 s to 2 h, as in RocketMQ. It is at most POP_INVISIBLE_MAX_MS. */
uint32_t policy_retry_delay_ms(const struct group *group, uint32_t attempt);
/* Returns the percentage of the group's pops that take the highest priority first: the group's priority.factor, 100 by
 * default, or 0 if the topic's message.type is not PRIORITY. */
uint32_t policy_priority_percent(const struct group *group, const struct topic *topic);
/* Returns the group's consumeMessageOrderly. */
bool policy_is_ordered(const struct group *group);

#endif
