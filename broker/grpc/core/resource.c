/* resource.c - checks names, and puts a namespace into them as remoting clients do; see resource.h. */
#include "broker/grpc/core/resource.h"

#include <stdio.h>

#include "broker/grpc/core/route.h"
#include "broker/grpc/core/status.h"
#include "broker/service/create.h"
#include "broker/state/base/names.h"
#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

#define NAME_SHOWN_MAX 130 /* This limits the bytes of an invalid name in a status. */

/* In the namespace "shop", Orders becomes shop%Orders, %DLQ%billing %DLQ%shop%billing, and shop%Orders stays. */
static struct str full_name(struct arena *arena, const Mq__Resource *resource, struct str name_space)
{
    if (!resource || resource->name[0] == '\0')
        return STR("");
    if (resource->resource_namespace[0] != '\0')
        name_space = str_of(resource->resource_namespace);
    struct str name = str_of(resource->name);
    if (name_space.len == 0)
        return name;
    const char *prefix = str_starts(name, RETRY_PREFIX) ? RETRY_PREFIX : "";
    if (str_starts(name, DLQ_PREFIX))
        prefix = DLQ_PREFIX;
    const char *rest = name.p + strlen(prefix);
    if (strlen(rest) > name_space.len && memcmp(rest, name_space.p, name_space.len) == 0 &&
        rest[name_space.len] == '%')
        return name;
    char text[TOPIC_NAME_MAX + 2]; /* A name that is cut here is still too long. */
    snprintf(text, sizeof text, "%s%.*s%%%s", prefix, (int)name_space.len, name_space.p, rest);
    return str_of(arena_copy(arena, str_of(text)));
}

Mq__Status *resource_check_topic(struct arena *arena, const Mq__Resource *resource, struct str name_space,
                                 struct str *name)
{
    *name = full_name(arena, resource, name_space);
    if (!topic_name_ok(*name))
        return status_new(arena, MQ__CODE__ILLEGAL_TOPIC, "topic \"%.*s\": %s", NAME_SHOWN_MAX, name->p,
                          TOPIC_NAME_RULE);
    if (front_is_unsendable_topic(*name) || str_starts(*name, "rmq_sys_") ||
        str_is(*name, ROUTE_TEMPLATE_TOPIC))
        return status_new(arena, MQ__CODE__ILLEGAL_TOPIC, "topic %s is a system topic", name->p);
    return NULL;
}

Mq__Status *resource_check_group(struct arena *arena, const Mq__Resource *resource, struct str name_space,
                                 struct str *name)
{
    *name = full_name(arena, resource, name_space);
    if (!group_name_ok(*name))
        return status_new(arena, MQ__CODE__ILLEGAL_CONSUMER_GROUP, "group \"%.*s\": %s", NAME_SHOWN_MAX,
                          name->p, GROUP_NAME_RULE);
    if (str_starts(*name, "CID_RMQ_SYS_"))
        return status_new(arena, MQ__CODE__ILLEGAL_CONSUMER_GROUP, "group %s is a system group", name->p);
    return NULL;
}

Mq__Status *resource_topic(struct call *call, const Mq__Resource *resource, struct str *name)
{
    return resource_check_topic(&call->arena, resource, call->name_space, name);
}

Mq__Status *resource_group(struct call *call, const Mq__Resource *resource, struct str *name)
{
    return resource_check_group(&call->arena, resource, call->name_space, name);
}

Mq__Status *resource_lite_topic(struct arena *arena, struct str name)
{
    if (lite_topic_name_ok(name))
        return NULL;
    return status_new(arena, MQ__CODE__ILLEGAL_LITE_TOPIC, "lite topic \"%.*s\": %s",
                      name.len < NAME_SHOWN_MAX ? (int)name.len : NAME_SHOWN_MAX, name.p ? name.p : "",
                      LITE_TOPIC_RULE);
}
