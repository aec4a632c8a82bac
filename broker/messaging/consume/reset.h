/*
 * reset.h - an operator moves offsets of one consumer group: from the list of queues to the answer.
 *
 *   find each new offset --> propose one entry --> applied: tell the consumers (reset_notice.h) --------> answer
 *                       '--- dry run -------------------------------------------------------------------'
 *
 * Consumers that are not reached learn of it when they pull (guard.h). Called by handle_reset.c; loop thread.
 */
#ifndef BROKER_FRONT_RESET_H
#define BROKER_FRONT_RESET_H

#include "broker/messaging/consume/reset_plan.h"

/* Ends with reset_start or reset_free. */
struct reset *reset_new(const struct front *f, const struct resetting *resetting);
void reset_free(struct reset *r);
/* One more queue, which exists. ERR_INVALID: there are RESET_QUEUES_MAX, or a drain reads it for the group. */
int reset_add(struct reset *r, const struct topic *t, uint32_t queue_id, int64_t after,
              struct err *err) MUSTCHECK;
/* Do it and answer the request, now or later. */
void reset_start(struct reset *r, const struct request *req);

#endif
