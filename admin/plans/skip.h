/* skip.h - the plan that makes one message a dead letter of one consumer group, and lets the group go on. */
#ifndef ADMIN_PLANS_SKIP_H
#define ADMIN_PLANS_SKIP_H

#include "admin/plans/plan.h"

/* Its values have `state`, `msgId`, `keys`, and the message's `offset` or the `position` of a retry that waits.
 * `before` may also have its `client`. `repeated` is an upper limit. */
extern const struct step_kind skip_kind;

/* The arguments are `group id [topic]`, or `group topic broker queueId [offset]`. Without an offset, the message that
 * the queue waits for is meant. An id also finds the message among the group's retries. RocketMQ's brokers
 * can only move the offset past it (offsets.h), which `needsLetter` forbids. */
plan_preview preview_skip_message;

#endif
