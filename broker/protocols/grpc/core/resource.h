/* resource.h - checks the topics and groups that a call names. */
#ifndef BROKER_GRPC_CORE_RESOURCE_H
#define BROKER_GRPC_CORE_RESOURCE_H

#include "broker/protocols/grpc/core/call.h"

/* Sets `name`, which points into `resource` and ends with a NUL, and returns NULL. Returns ILLEGAL_TOPIC if
 * `resource` is NULL, breaks the naming rules or is a system topic. */
Mq__Status *resource_topic(struct call *call, const Mq__Resource *resource, struct str *name);
/* The same for a consumer group, with ILLEGAL_CONSUMER_GROUP. */
Mq__Status *resource_group(struct call *call, const Mq__Resource *resource, struct str *name);
/* Returns ILLEGAL_LITE_TOPIC unless `name` is a valid name of a lite topic, and else NULL. */
Mq__Status *resource_lite_topic(struct arena *arena, struct str name);

/* These two check a resource that does not lie in a call's request. */
Mq__Status *resource_check_topic(struct arena *arena, const Mq__Resource *resource, struct str *name);
Mq__Status *resource_check_group(struct arena *arena, const Mq__Resource *resource, struct str *name);

#endif
