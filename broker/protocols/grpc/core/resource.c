/* resource.c - checks the names of topics and groups; see resource.h. */
#include "broker/protocols/grpc/core/resource.h"

#include "broker/protocols/grpc/core/status.h"
#include "broker/state/base/names.h"
#include "common/protocol/internal_names.h"
#include "common/protocol/lite.h"

#define NAME_SHOWN_MAX 130 /* This limits the bytes of an invalid name in a status. */

/* The namespace is ignored, as by RocketMQ's proxy: an application that moves here keeps its topics and offsets. */
static struct str name_of(const Mq__Resource *resource)
{
    return str_of(resource ? resource->name : "");
}

Mq__Status *resource_check_topic(struct arena *arena, const Mq__Resource *resource, struct str *name)
{
    *name = name_of(resource);
    if (!topic_name_ok(*name))
        return status_new(arena, MQ__CODE__ILLEGAL_TOPIC, "topic \"%.*s\": %s", NAME_SHOWN_MAX, name->p,
                          TOPIC_NAME_RULE);
    if (internal_has(internal_topic(*name, NULL), INTERNAL_NO_GRPC))
        return status_new(arena, MQ__CODE__ILLEGAL_TOPIC, "topic %s is a system topic", name->p);
    return NULL;
}

Mq__Status *resource_check_group(struct arena *arena, const Mq__Resource *resource, struct str *name)
{
    *name = name_of(resource);
    if (!group_name_ok(*name))
        return status_new(arena, MQ__CODE__ILLEGAL_CONSUMER_GROUP, "group \"%.*s\": %s", NAME_SHOWN_MAX,
                          name->p, GROUP_NAME_RULE);
    if (internal_has(internal_group(*name), INTERNAL_NO_GRPC))
        return status_new(arena, MQ__CODE__ILLEGAL_CONSUMER_GROUP, "group %s is a system group", name->p);
    return NULL;
}

Mq__Status *resource_topic(struct call *call, const Mq__Resource *resource, struct str *name)
{
    return resource_check_topic(&call->arena, resource, name);
}

Mq__Status *resource_group(struct call *call, const Mq__Resource *resource, struct str *name)
{
    return resource_check_group(&call->arena, resource, name);
}

Mq__Status *resource_lite_topic(struct arena *arena, struct str name)
{
    if (lite_topic_name_ok(name))
        return NULL;
    return status_new(arena, MQ__CODE__ILLEGAL_LITE_TOPIC, "lite topic \"%.*s\": %s",
                      name.len < NAME_SHOWN_MAX ? (int)name.len : NAME_SHOWN_MAX, name.p ? name.p : "",
                      LITE_TOPIC_RULE);
}
