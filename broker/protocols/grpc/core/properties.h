/* properties.h - the stored properties that stand for fields of a gRPC message's SystemProperties. Pure functions. */
#ifndef BROKER_GRPC_CORE_PROPERTIES_H
#define BROKER_GRPC_CORE_PROPERTIES_H

#include "common/base/bytes.h"

#define PROPERTY_TAG           "TAGS"
#define PROPERTY_KEYS          "KEYS"
#define PROPERTY_BORN_HOST     "__BORNHOST"
#define PROPERTY_TRACE_CONTEXT "TRACE_CONTEXT"
#define PROPERTY_DELIVER_MS    "TIMER_DELIVER_MS"
#define PROPERTY_FIRST_CHECK_S "CHECK_IMMUNITY_TIME_IN_SECONDS"

/* Returns true if RocketMQ reserves this name. It cannot be sent as a user property, and is not delivered as one. */
bool properties_is_reserved(struct str name);

#endif
