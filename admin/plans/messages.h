/*
 * messages.h - plans that send or deliver messages. None of them can be undone, and each message is sent once, without
 * the second attempts of a producer. No step and no error holds anything of a body: viewers read the audit log.
 */
#ifndef CLIENT_ADMIN_PLANS_MESSAGES_H
#define CLIENT_ADMIN_PLANS_MESSAGES_H

#include "admin/plans/redelivery.h"

/* topic, body; optional: tag, keys, properties (an object), delay ("10m"), broker, queueId. */
plan_preview preview_send_message;
/* id, an offset id. The copy gets a new id, and all groups of its topic get it. */
plan_preview preview_send_again;
/* id, group, client. */
plan_preview preview_deliver_message;

/* For a `write`: sends a copy of `m` to the topic's first queue, with `body` in place of its own unless that is empty.
 * ERR_DAMAGED: it can never be sent so. */
int plan_send_copy(struct plan *p, const char *broker, const char *topic, const struct stored *m,
                   struct str body, char offset_id[OFFSET_ID_MAX + 1], struct err *err) MUSTCHECK;

#endif
