/* timers.h - the plan that cancels timers and delayed messages. It cannot be undone. */
#ifndef ADMIN_PLANS_TIMERS_H
#define ADMIN_PLANS_TIMERS_H

#include "admin/plans/plan.h"

/* Arguments: "topic", either "id" or "key", and optionally "broker". Each waiting message is a step, whose subject is
 * its offset message id, and whose `before` is its row (admin/messages/waiting.h). ERR_NOT_FOUND says why none waits.
 * A message that is delivered before its step is written makes that step refused, with the cause in its
 * remark. The other steps go on, so the caller must look at the results. */
plan_preview preview_cancel_timers;

#endif
