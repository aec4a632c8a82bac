/* trace_share.c - see trace_share.h. */
#include "broker/messaging/produce/trace_share.h"

#include "common/protocol/codes.h"

#define SECOND_US 1000000u

bool trace_share_applies(const struct settings *s, struct str topic, struct str producer_group)
{
    return str_is(topic, s->trace_topic_name) || str_starts(producer_group, TRACE_PRODUCERS);
}

const char *trace_share_take(struct trace_share *t, const struct settings *s, uint64_t bytes,
                             uint64_t waiting_bytes, uint64_t now_ms)
{
    uint64_t now_us = now_ms * 1000;
    if (waiting_bytes > (uint64_t)s->waiting_max_bytes / 4)
        return "a quarter of proposalsMaxBytes waits for commit";
    if (s->trace_bytes_per_s == 0 || t->paid_us >= now_us + SECOND_US)
        return "traceMaxBytesPerSecond is used up";
    t->paid_us =
        (t->paid_us > now_us ? t->paid_us : now_us) + bytes * SECOND_US / (uint64_t)s->trace_bytes_per_s;
    return NULL;
}
