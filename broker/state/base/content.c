/* content.c - see content.h. */
#include "broker/state/base/content.h"

#include "broker/state/base/compact.h"
#include "broker/state/base/hash.h"
#include "common/base/ensure.h"

/* The broker, a tool or a tracing hook writes these anew for each attempt. Apply depends on this list, so a change
 * needs a new feature level. */
static bool varies_between_attempts(struct str name)
{
    static const char *const names[] = {
        "CLUSTER",       "MSG_REGION",   "TRACE_ON",         "REAL_TOPIC",
        "REAL_QID",      "TIMER_OUT_MS", "TIMER_ENQUEUE_MS", "REPLY_TO_CLIENT",
        "TRACE_CONTEXT", "traceparent",  "tracestate",       "uber-trace-id",
        "sw8",           "sw8-x",        "LMQ_RESENT_FROM",  "LMQ_DEDUP_SCOPE"};
    for (size_t i = 0; i < sizeof names / sizeof names[0]; i++)
        if (str_is(name, names[i]))
            return true;
    return false;
}

/* It is a sum, because Go's client writes the properties in another order each time. */
static uint64_t properties_digest(struct str properties)
{
    uint64_t sum = 0;
    for (struct str name, value; props_next(&properties, &name, &value);)
        if (!varies_between_attempts(name))
            sum += digest_bytes(digest_bytes(DIGEST_SEED, name.p, name.len), value.p, value.len);
    return sum;
}

uint64_t content_digest(struct str messages)
{
    uint64_t digest = DIGEST_SEED;
    struct message m;
    for (size_t at = 0; at < messages.len; at += m.total_size) {
        int rc = compact_decode_either((const uint8_t *)messages.p + at, messages.len - at, &m);
        ENSURE(rc == 0);
        digest = digest_u64(digest_u64(digest, (uint32_t)m.flag), properties_digest(m.properties));
    }
    return digest;
}
