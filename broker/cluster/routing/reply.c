/* reply.c - see reply.h. */
#include "broker/cluster/routing/reply.h"

#include <stdarg.h>
#include <stdio.h>

#include "common/protocol/codes.h"

#define REMARK_MAX 1024u

static void reply(const struct reply_to *to, bool whole, int32_t code, struct str remark, struct buf *body)
{
    struct remoting_out out;
    reply_begin(to, &out, code, remark);
    remoting_put_bool(&out, FIELD_FROM_BROKER, true);
    if (whole)
        remoting_put_bool(&out, FIELD_WHOLE, true);
    reply_out(to, &out, body);
}

void routing_reply_code(const struct reply_to *to, bool whole, int32_t code, const char *fmt, ...)
{
    char remark[REMARK_MAX];
    va_list args;
    va_start(args, fmt);
    vsnprintf(remark, sizeof remark, fmt, args);
    va_end(args);
    reply(to, whole, code, str_of(remark), NULL);
}

void routing_reply_body(const struct reply_to *to, bool whole, struct bld *body)
{
    if (body->full) {
        bld_drop(body);
        routing_reply_code(to, false, RC_SYSTEM_ERROR, "the answer is too long for one frame");
    } else {
        reply(to, whole, RC_SUCCESS, (struct str){NULL, 0}, body->b ? bld_take(body) : NULL);
    }
}

void routing_reply_not_ready(const struct reply_to *to)
{
    routing_reply_code(to, false, RC_SERVICE_NOT_AVAILABLE,
                       "this broker ends, or has not joined its group or met the others yet");
}

void routing_reply_busy(const struct reply_to *to)
{
    routing_reply_code(to, false, RC_SYSTEM_BUSY, "too many questions about routes are under way");
}
