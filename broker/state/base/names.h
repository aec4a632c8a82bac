/*
 * names.h - RocketMQ's rules for the names of topics and groups (TopicValidator.java), in one place: apply refuses
 * what breaks them, and the front asks before it proposes. They are rules of level 1 (levels.h): another alphabet or
 * length would need a new level.
 */
#ifndef BROKER_STATE_NAMES_H
#define BROKER_STATE_NAMES_H

#include "common/base/bytes.h"

#define PARKING_LEVELS_MAX 64u /* delay levels */

#define TOPIC_NAME_MAX  255 /* bytes, of %RETRY% and %DLQ% topics */
#define TOPIC_PLAIN_MAX 127 /* of all others */
#define GROUP_NAME_MAX  120 /* RocketMQ 5; 4.9 takes 255, but fails when such a group sends a message back */
#define CLIENT_ID_MAX   255

/* What to tell who broke the rule. */
#define TOPIC_NAME_RULE \
    "a topic's name has 1 to 127 characters (%RETRY% and %DLQ% topics: 255) out of a-z A-Z 0-9 _ - % |"
#define GROUP_NAME_RULE "a group's name has 1 to 120 characters out of a-z A-Z 0-9 _ - % |"
_Static_assert(TOPIC_NAME_MAX == 255 && TOPIC_PLAIN_MAX == 127 && GROUP_NAME_MAX == 120, "as the texts say");

/* Returns true if the name has 1 to `max` of the characters that RocketMQ allows. */
bool name_ok(struct str name, size_t max);
bool topic_name_ok(struct str name);
bool group_name_ok(struct str name);

#endif
