/* resource.h - checks the topics and groups that a call names, and returns their names in the broker. */
#ifndef BROKER_GRPC_CORE_RESOURCE_H
#define BROKER_GRPC_CORE_RESOURCE_H

#include "broker/grpc/core/call.h"

/* Sets `name`, which lives as long as the call and ends with a NUL, and returns NULL. Returns ILLEGAL_TOPIC if
 * `resource` is NULL, breaks the naming rules or is a system topic. */
Mq__Status *resource_topic(struct call *call, const Mq__Resource *resource, struct str *name);
/* The same for a consumer group, with ILLEGAL_CONSUMER_GROUP. */
Mq__Status *resource_group(struct call *call, const Mq__Resource *resource, struct str *name);
/* Returns ILLEGAL_LITE_TOPIC unless `name` is a valid name of a lite topic, and else NULL. */
Mq__Status *resource_lite_topic(struct arena *arena, struct str name);

#define RESOURCE_LITE_TOPIC_MAX \
    64 /* This limits the bytes of a lite topic's name, as RocketMQ's proxy does. */

#endif
