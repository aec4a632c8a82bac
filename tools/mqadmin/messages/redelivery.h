/* redelivery.h - what `group replay`, `dlq resend` and `dlq discard` share. */
#ifndef TOOLS_MQADMIN_MESSAGES_REDELIVERY_H
#define TOOLS_MQADMIN_MESSAGES_REDELIVERY_H

#include "admin/plans/redelivery.h"
#include "tools/mqadmin/cli/planning.h"

/* One run of a plan of admin/plans/redelivery.h. The caller sets planning.runner.preview, and begins planning.args. */
struct redelivering {
    struct redelivery_hooks hooks; /* It comes first, because the hooks get its address. */
    struct planning planning;
    int64_t messages; /* Counts those that were delivered or discarded, or would be in a dry run. */
};

/* Makes the plan, and prints its warnings. Call planning_release in any case. */
int redelivering_plan(struct admin *a, struct redelivering *r, struct err *err) MUSTCHECK;
/* Applies it, unless this is a dry run, and sets `messages`. */
int redelivering_apply(struct redelivering *r, struct err *err) MUSTCHECK;
/* Prints the number of `things`. `done` and `possible` are its key in JSON, after a real run and a dry one. */
void redelivering_report(const struct redelivering *r, const char *things, const char *done,
                         const char *possible);
/* A `tell` that prints a notice for each message that was passed over. */
void redelivering_tell(void *redelivering, enum redelivery_outcome outcome, struct str id,
                       struct str copy_id);

#endif
