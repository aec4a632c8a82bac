/*
 * direct.h - the plans of the commands that RocketMQ's mqadmin has for topics and consumer groups. Each is for one
 * broker group (plan_context.target) and is applied at once. As scripts expect of these commands:
 *
 *   - What does not exist is created, and deleting it is no error.
 *   - Settings that are not named get their defaults. But a change that names only attributes changes only those.
 *   - Attributes are changes, "+key" and "-key". The broker checks them, and the entries of a list.
 *   - A step is written even if it changes nothing, and is not read back.
 *   - The key need not be allowed to read what it changes. The step is then blind.
 *
 * A plan has no steps if the change does not concern its group. Plans for topics take [discard].
 */
#ifndef ADMIN_PLANS_DIRECT_H
#define ADMIN_PLANS_DIRECT_H

#include "admin/plans/plan.h"

/* topic settings [attributes] [force] [keepOrder] [graceMs]. The attributes are the text "+key=value,-key". */
plan_preview preview_direct_topic;
plan_preview preview_direct_perm; /* topic settings: those that are not given stay */
plan_preview
    preview_direct_topic_list; /* list: RocketMQ's TopicConfigs. All or none; queues are set at once. */
/* topic. When all groups have deleted it, call topics_delete_route. */
plan_preview preview_direct_delete_topic;

plan_preview preview_direct_group;        /* list: one SubscriptionGroupConfig; defaults: for what it lacks */
plan_preview preview_direct_group_list;   /* list. All or none. */
plan_preview preview_direct_delete_group; /* group [offsets]. Its retry and dead-letter topics stay. */
plan_preview preview_direct_mode;         /* The arguments are RocketMQ's SetMessageRequestModeRequestBody. */

/* Writes the configuration that a plan of preview_direct_group sends. */
void direct_write_group(struct jw *w, const struct plan *p);

#endif
