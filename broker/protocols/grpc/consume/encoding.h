/* encoding.h - encodes the messages of a ReceiveMessage response, which a network thread does if there is one. Pure. */
#ifndef BROKER_GRPC_CONSUME_ENCODING_H
#define BROKER_GRPC_CONSUME_ENCODING_H

#include "broker/protocols/grpc/core/delivery.h"
#include "common/protocol/pop.h"

/* A message takes about so many bytes besides its body, its properties, and the names of its topic and broker. */
#define ENCODING_USUAL_BYTES 256u

/* These are the parts of a response. Each message has two more: its stored bytes, and its inflated body or nothing. */
enum { PART_HEAD, PART_NAMESPACE, PART_TOPIC, PART_BROKER, PART_MESSAGES };
#define ENCODING_PARTS_MAX (PART_MESSAGES + 2 * POP_MESSAGES_MAX)

struct encoding_head {
    struct pop_handle handle; /* It has what all receipt handles share, except for the broker's name. */
    size_t bytes;             /* It estimates the result. */
    bool is_lite;
    enum crc_form crc_form;
    int inflate_rcs[POP_MESSAGES_MAX]; /* Each is 0 for a plain body, or else the result of body_inflate. */
};

/* Points a handle at one message. The handles of a lite topic all name queue 0. */
static inline void encoding_point_handle(struct pop_handle *handle, bool is_lite, int32_t queue_id,
                                         uint64_t offset)
{
    handle->queue_id = is_lite ? 0 : (uint32_t)queue_id;
    handle->offset = offset;
}

/* Returns the framed messages. It is a grpc_encode_fn. */
struct buf *encoding_write_messages(const struct str *parts, size_t count);

#endif
