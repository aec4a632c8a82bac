/*
 * trace_share.h - keeps the trace records of clients from crowding out messages.
 *
 * Trace messages go through the log like all others. They may take traceMaxBytesPerSecond of it, and nothing while a
 * quarter of proposalsMaxBytes waits for commit. The rest is refused at once with a code after which no client tries
 * again. Loop thread.
 */
#ifndef BROKER_FRONT_TRACE_SHARE_H
#define BROKER_FRONT_TRACE_SHARE_H

#include "broker/pipeline/config/settings.h"

/* A token bucket that holds one second's worth. Begins zeroed. */
struct trace_share {
    uint64_t paid_us; /* what was taken so far has used up the rate until then */
};

/* A send is trace when it goes to the trace topic, or comes from a client's tracer, whose topic may be any. */
bool trace_share_applies(const struct settings *s, struct str topic, struct str producer_group);
/* NULL: so many bytes may be stored, and are counted. Otherwise why not. `waiting_bytes`: proposed and not applied. */
const char *trace_share_take(struct trace_share *t, const struct settings *s, uint64_t bytes,
                             uint64_t waiting_bytes, uint64_t now_ms);

#endif
