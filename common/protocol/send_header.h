/* send_header.h - what the broker and mqspool must read alike in the header of a send. Pure. */
#ifndef COMMON_SEND_HEADER_H
#define COMMON_SEND_HEADER_H

#include "common/protocol/codes.h"
#include "common/protocol/remoting.h"

/* Limits the bytes of a new message's properties. The stored format takes 32,767; the rest is for what the broker adds,
 * and for what broker and consumer add when the message is retried. */
#define NEW_PROPERTIES_MAX 31744u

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
