/*
 * messages.h - plans that send or deliver messages. None of them can be undone, and each message is sent once, without
 * the second attempts of a producer. No step and no error holds anything of a body: viewers read the audit log.
 */
#ifndef CLIENT_ADMIN_PLANS_MESSAGES_H
#define CLIENT_ADMIN_PLANS_MESSAGES_H

#include "admin/plans/plan.h"

#define RESEND_MAX \
    10000 /* dead letters of one plan: each waits for the disks, and a request has one deadline */

/* topic, body; optional: tag, keys, properties (an object), delay ("10m"), broker, queueId. */
plan_preview preview_send_message;
/* id, an offset id. The copy gets a new id, and all groups of its topic get it. */
plan_preview preview_send_again;
/* id, group, client. */
plan_preview preview_deliver_message;
/* group; and either ids, a list of offset ids, or any of tag, key, from, to, broker, queueId. Without those it is "all"
 * (admin/messages/resend.h), of which it takes the oldest RESEND_MAX. */
plan_preview preview_resend_dead_letters;

#endif
