/*
 * failures.h - deliveries that fail inside the broker, through no fault of the consumer. Leader; loop thread.
 *
 * Each failure is counted, and logged at a limited rate. When it recurs while its message is still unfinished, the
 * queue's statistics (struct place) say so, and the group is diagnosed as stuck (common/protocol/diagnosis.h).
 */
#ifndef BROKER_CONSUME_FAILURES_H
#define BROKER_CONSUME_FAILURES_H

#include "broker/messaging/stats/pulls.h"
#include "broker/pipeline/context/context.h"
#include "broker/state/state.h"

struct group_progress;

#define FAILURES_LITE_QUEUE \
    UINT32_MAX /* This queue id stands for a lite topic, which has no queue statistics. */

/* Records that the message at this offset could not be given to the group. `why` is text of the broker's own. */
void failures_note(const struct group_progress *group_progress, struct group_queue queue, uint64_t offset,
                   const char *why);
/* Sets `failures` and `failing_ms` of a place whose queue id and offset are set. */
void failures_describe(const struct group_progress *group_progress, struct str group, const struct topic *t,
                       struct place *p);

#endif
