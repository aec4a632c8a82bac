/* handover.h - packs what another group is told about a static topic: the body of STATIC_SYNC. Loop thread. */
#ifndef BROKER_STATIC_HANDOVER_H
#define BROKER_STATIC_HANDOVER_H

#include "broker/pipeline/context/context.h"
#include "broker/state/static/static.h"

/* Returns true if this group has sealed the queue for `receiver`, and has not heard that it was opened there.
 * `receiver` may be NULL for any group. */
bool handover_is_due(const struct static_queue *q, const char *receiver);
/* Returns a StaticPut with the topic's mapping, and with the handovers that are due to the receiver. */
struct buf *handover_pack(const struct front *f, const struct topic *t, const char *receiver);
/* Returns the wall clock of the last change of history for which this group checks the topic's readers, or 0. The next
 * piece must check them too, even if its own group was never restored. */
uint64_t handover_history_changed_ms(const struct front *f, const struct topic *t);

#endif
