/* groups.h - plans for consumer groups, whose value is RocketMQ's SubscriptionGroupConfig. Argument: group(s). */
#ifndef CLIENT_ADMIN_PLANS_GROUPS_H
#define CLIENT_ADMIN_PLANS_GROUPS_H

#include "admin/plans/plan.h"

/* With the argument [replacesAttributes], a step removes the attributes that its `after` lacks. */
extern const struct step_kind group_kind;

/* These two also take retryDelays: "5s", "1s..10m", which doubles, or "default". */
plan_preview preview_alter_group;  /* group, settings [cluster] */
plan_preview preview_create_group; /* also takes settings */
plan_preview preview_pause_group, preview_resume_group;
plan_preview preview_delete_groups; /* with their offsets, retries and dead letters */

/* Sets `unread` in each step that deletes a group. */
void groups_count_backlogs(struct plan *p);
/* Set `after` to `before` with these settings. */
int groups_change(struct step *s, const struct json *settings, struct err *err) MUSTCHECK;
/* Refuses an unknown key in imported settings, which may be NULL, unless the step's group has that key already. */
int groups_check_keys(const struct step *s, const struct json *settings, struct err *err) MUSTCHECK;

#endif
