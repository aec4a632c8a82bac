/* delivery.h - encodes a stored message in the form in which gRPC clients get it. Pure functions. */
#ifndef BROKER_GRPC_CORE_DELIVERY_H
#define BROKER_GRPC_CORE_DELIVERY_H

#include "broker/protocols/grpc/core/arena.h"
#include "common/base/buf.h"
#include "common/protocol/message.h"
#include "proto/messaging.pb-c.h"

/* This limits a decompressed body. A larger one stays as it is stored, labelled as compressed. A corrupt one is
 * labelled as plain, because some SDKs would drop its whole batch, and gets the user property DELIVERY_RAW_BODY. */
#define DELIVERY_BODY_MAX    (16u * 1024 * 1024)
#define DELIVERY_RAW_BODY    "lmqRawBody"
#define DELIVERY_ENCODED_MAX (1u << 30) /* A builder with this limit holds whatever a connection takes. */

/* How a client writes the CRC-32 that it compares with a digest. An MD5 costs more than the rest of a delivery. */
enum crc_form : uint8_t {
    CRC_UNUSABLE,
    CRC_HEXADECIMAL, /* It may or may not write leading zeros, so a CRC that has one is not used. */
    CRC_WITH_ZEROS,
    CRC_WITHOUT_ZEROS,
};

/* What a client gets besides the stored message. */
struct delivery {
    struct str topic_namespace, topic, receipt_handle;
    struct str body; /* It is inflated if that was needed and possible. */
    int inflate_rc;  /* It is 0, or the error of body_inflate. */
    enum crc_form crc_form;
};

/* Appends a ReceiveMessageResponse with the message. Its delivery_attempt is reconsume_times + 1. Any thread. */
void delivery_write(struct bld *out, const struct stored *stored, const struct delivery *delivery);
/* Returns the message as a struct in the arena, with its stored topic, an MD5 digest and no receipt handle. Returns
 * NULL if arena_unpack fails; its limit suffices for any number of properties that can be stored. */
Mq__Message *delivery_convert(struct arena *arena, const struct stored *stored);

#endif
