/* traces.h - the trace records about one message, out of the trace messages that a search has found. No I/O. */
#ifndef CLIENT_ADMIN_TRACES_H
#define CLIENT_ADMIN_TRACES_H

#include "client/message/wire.h"
#include "client/telemetry/trace_record.h"

#define TRACES_MAX        4096u  /* records */
#define TRACES_RECORD_MAX 65536u /* bytes of one */

/* Begins zeroed. */
struct traces {
    struct trace_record *records;
    uint32_t count;
    uint32_t unread; /* records or whole messages that are malformed, or beyond a limit */
    /* private */
    uint32_t cap, text_count, text_cap;
    struct buf **texts;
};

/* Copy the records about `id`. Those that name no client get the address from which the trace message came. */
void traces_add(struct traces *t, const struct stored *m, struct str id);
/* Make one record of each delivery, and sort all by time. It is a TRACE_SUB_AFTER with the time at which the delivery
 * began; `retries` is -1 when the record of that is missing. A TRACE_SUB_BEFORE that stays has no known end. */
void traces_join(struct traces *t);
/* "success", "failed", "timeout", "exception", "returned null" or "unknown". */
const char *traces_result(const struct trace_record *r);
void traces_release(struct traces *t);

#endif
