/*
 * offsets.h - plans that move a consumer group's offsets. A broker group moves those of one topic in one log entry, so
 * all of them or none. The comments name the arguments; [these] may be left out, and without a topic all that the group
 * reads are meant. All take [cluster] and [broker].
 */
#ifndef CLIENT_ADMIN_PLANS_OFFSETS_H
#define CLIENT_ADMIN_PLANS_OFFSETS_H

#include "admin/plans/plan.h"
#include "admin/plans/skip.h"

extern const struct step_kind offset_kind;

plan_preview preview_skip_backlog; /* group [topic] [queueId] [onlyBack] */
plan_preview preview_reset_offset; /* the same, and time: ms since 1970, -1 for the end */
plan_preview preview_set_offset;   /* group topic broker queueId offset */
/* group topic broker queueId [offset]: one message further, only if the group still stands there */
plan_preview preview_pass_message;
plan_preview preview_copy_offsets; /* group from [topic] */
plan_preview
    preview_set_offsets; /* group topic offsets: "broker-a:0=17,1=-1;broker-b:0=4", where -1 is none */

/* Returns how many messages the step's consumer group has not read at its broker group, or -1 if that is unknown.
 * Those of its retry topic are left out, because they are counted with that topic. */
int64_t offsets_count_backlog(struct plan *p, const struct step *s);
/* Steps that take all offsets from a group. */
int offsets_plan_removal(struct plan *p, struct str group, struct err *err) MUSTCHECK;

#endif
