/* delivery.h - converts a stored message into the form in which gRPC clients get it. Pure functions. */
#ifndef BROKER_GRPC_CORE_DELIVERY_H
#define BROKER_GRPC_CORE_DELIVERY_H

#include "broker/protocols/grpc/core/arena.h"
#include "common/protocol/message.h"
#include "proto/messaging.pb-c.h"

/* This limits a decompressed body. A larger one stays as it is stored, labelled as compressed. A corrupt one is
 * labelled as plain, because some SDKs would drop its whole batch, and gets the user property DELIVERY_RAW_BODY. */
#define DELIVERY_BODY_MAX (16u * 1024 * 1024)
#define DELIVERY_RAW_BODY "lmqRawBody"

/* Returns the message, which lies in the arena and points into the bytes of `stored`. Its topic is `topic`, or the
 * stored one if that is NULL. delivery_attempt is reconsume_times + 1; the caller adds the receipt handle. The arena
 * may grow by DELIVERY_BODY_MAX, so use a new one for each message of a batch. */
Mq__Message *delivery_convert(struct arena *arena, const struct stored *stored, Mq__Resource *topic);

#endif
