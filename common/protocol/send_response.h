/*
 * send_response.h - writes the response to a send that was stored.
 *
 * No response is written more often, so it goes straight into the caller's memory. The bytes are those that
 * remoting_encode makes of the same fields. Pure; any thread.
 */
#ifndef COMMON_PROTOCOL_SEND_RESPONSE_H
#define COMMON_PROTOCOL_SEND_RESPONSE_H

#include "common/protocol/durability.h"
#include "common/protocol/remoting.h"

struct send_response {
    struct str ids;           /* The offset ids of the messages, separated by commas. */
    struct str recall_handle; /* It is left out if it is empty. */
    struct str unique_key;    /* It is left out for a batch, whose `p` is NULL. */
    struct str region;
    uint64_t queue_offset;
    int32_t queue_id;
    enum durability durability;
    bool traced, repeated;
};

/* Returns the most that send_response_encode can write. */
size_t send_response_max_bytes(const struct send_response *response);
/* Writes the whole frame, and returns its length. */
size_t send_response_encode(const struct send_response *response, enum remoting_form form, int32_t opaque,
                            uint8_t *frame);

#endif
