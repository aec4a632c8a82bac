/*
 * known_properties.h - finds, in one pass, the properties that decide how a broker handles a new message.
 *
 * A value is the one that message_property finds: the first that is not empty. Pure; any thread.
 */
#ifndef COMMON_PROTOCOL_KNOWN_PROPERTIES_H
#define COMMON_PROTOCOL_KNOWN_PROPERTIES_H

#include "common/protocol/codes.h"
#include "common/protocol/lite.h"

#define KNOWN_PROPERTIES(X)                        \
    X(KNOWN_UNIQ_KEY, PROP_UNIQ_KEY)               \
    X(KNOWN_SHARDING_KEY, PROP_SHARDING_KEY)       \
    X(KNOWN_PRIORITY, PROP_PRIORITY)               \
    X(KNOWN_DURABILITY, PROP_DURABILITY)           \
    X(KNOWN_HALF, PROP_HALF)                       \
    X(KNOWN_DELAY, PROP_DELAY)                     \
    X(KNOWN_TIMER_SECONDS, "TIMER_DELAY_SEC")      \
    X(KNOWN_TIMER_MS, "TIMER_DELAY_MS")            \
    X(KNOWN_TIMER_DELIVER_MS, "TIMER_DELIVER_MS")  \
    X(KNOWN_TIMER_OUT, PROP_TIMER_OUT)             \
    X(KNOWN_TIMER_CANCEL, "TIMER_DEL_UNIQKEY")     \
    X(KNOWN_BATCH_QUEUE, "INNER_NUM")              \
    X(KNOWN_LITE_TOPIC, PROP_LITE_TOPIC)           \
    X(KNOWN_DISPATCH, PROP_DISPATCH)               \
    X(KNOWN_REPLY_TO_CLIENT, PROP_REPLY_TO_CLIENT) \
    X(KNOWN_REGION, PROP_REGION)                   \
    X(KNOWN_TRACE_ON, PROP_TRACE_ON)               \
    X(KNOWN_CLUSTER, PROP_CLUSTER)

#define KNOWN_CONSTANT(constant, name) constant,
enum known_property { KNOWN_PROPERTIES(KNOWN_CONSTANT) KNOWN_COUNT };
#undef KNOWN_CONSTANT

/* The strings are lent by `text`. */
struct known_properties {
    struct str text;
    uint32_t present; /* It has a bit for each of `values` that is set. */
    struct str values[KNOWN_COUNT];
};

void known_properties_read(struct known_properties *properties, struct str text);
const char *known_property_name(enum known_property which);

static inline bool known_has(const struct known_properties *properties, enum known_property which)
{
    return properties->present >> which & 1;
}

/* Returns {NULL, 0} if the property is absent. */
static inline struct str known_value(const struct known_properties *properties, enum known_property which)
{
    return known_has(properties, which) ? properties->values[which] : (struct str){NULL, 0};
}

#endif
