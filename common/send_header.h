/* send_header.h - what the broker and mqspool must read alike in the header of a send. Pure. */
#ifndef COMMON_SEND_HEADER_H
#define COMMON_SEND_HEADER_H

#include "common/codes.h"
#include "common/remoting.h"

/* A retry or dead letter gets more properties: its first topic and id, its delay, and what the consumer adds. New
 * messages must leave this many bytes of the limit on properties free, so that each can be retried. */
#define RETRY_PROPERTIES_BYTES 768u

/* Returns true if the fields have their full names. In the other send requests each name is one letter. */
static inline bool send_has_long_names(const struct remoting_cmd *cmd)
{
    return cmd->code == SEND_MESSAGE || cmd->code == SEND_REPLY_MESSAGE;
}

/* Returns true if the body is a batch. The C++ client says so only in a field, where some builds write 1. */
static inline bool send_is_batch(const struct remoting_cmd *cmd)
{
    const char *field = send_has_long_names(cmd) ? "batch" : "m";
    return cmd->code == SEND_BATCH_MESSAGE || remoting_bool_or(cmd, field, false) ||
           str_is(remoting_str(cmd, field), "1");
}

#endif
