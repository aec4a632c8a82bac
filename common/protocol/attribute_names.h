/* attribute_names.h - the names that code needs as literals, or below common/model, whose rows describe them. */
#ifndef COMMON_PROTOCOL_ATTRIBUTE_NAMES_H
#define COMMON_PROTOCOL_ATTRIBUTE_NAMES_H

#define ATTR_CLEANUP_POLICY "cleanup.policy"
#define ATTR_MESSAGE_TYPE   "message.type"
#define ATTR_RESERVE_TIME   "reserve.time"
/* In a static topic's settings, this takes the place of the two numbers of queues. */
#define STATIC_KEY "staticQueues"

#endif
