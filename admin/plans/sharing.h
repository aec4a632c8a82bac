/*
 * sharing.h - carries the steps for absent members through the catalogue, and makes a change the cluster's.
 *
 * A share gives all members one value. So a field is shared only if the steps set it, and leave it equal on all
 * members. Then no member gets anything that its own steps do not show.
 */
#ifndef ADMIN_PLANS_SHARING_H
#define ADMIN_PLANS_SHARING_H

#include "admin/plans/plan.h"

/* Works out what to share for plans that have the same context.members. An absent member's step that cannot be
 * carried becomes STEP_NOT_TRIED, and its plan warns "groupDown". The plans are lent, and their steps must stay. */
struct sharing *sharing_prepare(struct plan *const *plans, uint32_t count);
/* Call this only if all running groups made the change. It gives the absent members' steps their results, and fails
 * only if one of those was not carried. */
int sharing_send(struct sharing *sharing, struct err *err) MUSTCHECK;
void sharing_free(struct sharing *sharing); /* NULL is allowed */

/* Shares the hidden steps (plan.h) of a plan that was applied. A direct plan stands for those of all running groups.
 * It fails only if a member is absent, and then their result is STEP_UNKNOWN. */
int sharing_send_hidden(struct plan *p, struct err *err) MUSTCHECK;

#endif
