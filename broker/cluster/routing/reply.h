/* reply.h - answers in the place of a nameserver, with the fields that say so (common/protocol/codes.h). */
#ifndef BROKER_ROUTING_REPLY_H
#define BROKER_ROUTING_REPLY_H

#include "common/rpc/dispatch.h"

/* Each answer is marked as a broker's; `whole` is FIELD_WHOLE. The body is taken over. */
void routing_reply_body(const struct reply_to *to, bool whole, struct bld *body);
void routing_reply_code(const struct reply_to *to, bool whole, int32_t code, const char *fmt, ...)
    PRINTF_LIKE(4, 5);
/* Refuse the request for now: this replica is stopping or has not joined its group, or too many requests wait. */
void routing_reply_not_ready(const struct reply_to *to);
void routing_reply_busy(const struct reply_to *to);

#endif
