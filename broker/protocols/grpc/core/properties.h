/* properties.h - the stored properties that stand for fields of a gRPC message's SystemProperties. */
#ifndef BROKER_GRPC_CORE_PROPERTIES_H
#define BROKER_GRPC_CORE_PROPERTIES_H

#include "common/protocol/reserved_properties.h"

#define PROPERTY_TAG           "TAGS"
#define PROPERTY_KEYS          "KEYS"
#define PROPERTY_BORN_HOST     "__BORNHOST"
#define PROPERTY_TRACE_CONTEXT "TRACE_CONTEXT"
#define PROPERTY_DELIVER_MS    "TIMER_DELIVER_MS"
#define PROPERTY_FIRST_CHECK_S "CHECK_IMMUNITY_TIME_IN_SECONDS"

#endif
