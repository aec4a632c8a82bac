/*
 * transactions.h - the plans for one transaction that is undecided or given up. They cannot be undone.
 *
 * Arguments: "id" (admin/messages/transactions.h), and optionally "topic" and "broker". The one step has the offset
 * message id as its subject, and the producer group as its group. Its values are objects with a "state".
 * The first decision counts, whoever makes it. The same one again is STEP_UNCHANGED, and another is an error.
 */
#ifndef ADMIN_PLANS_TRANSACTIONS_H
#define ADMIN_PLANS_TRANSACTIONS_H

#include "admin/plans/plan.h"

/* Its producers are asked at once. */
plan_preview preview_resume_transaction;
plan_preview preview_commit_transaction;
plan_preview preview_rollback_transaction;

#endif
