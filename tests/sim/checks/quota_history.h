/*
 * quota_history.h - checks the rate quota of one topic against the sends of its only producer. The rule
 * (tests/sim/README.md):
 *
 *   B38 While neither the leader nor the limit changes, the sends of any period that were accepted, without the last,
 *       amount to less than the limit allows for that period and one second more. A send is refused only if those
 *       before it may have used all that up, and by a limit that was in force. B2 says that it is not stored then.
 */
#ifndef TESTS_SIM_QUOTA_HISTORY_H
#define TESTS_SIM_QUOTA_HISTORY_H

#include "common/protocol/remoting.h"
#include "tests/sim/checks/monitors.h"

/* The limit is messagesPerSecond, or bytesPerSecond. */
struct quota_history *quota_history_new(struct world *w, bool limits_bytes);
/* Records a send. `bytes` are those of its body and its properties. The one before must have its answer. */
void quota_history_sent(struct quota_history *h, uint32_t messages, size_t bytes);
/* Checks its answer, which may be NULL. */
void quota_history_answered(struct quota_history *h, const struct remoting_cmd *answer);

#endif
