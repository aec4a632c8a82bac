/* half_budget.h - keeps the undecided transactions within this replica's transactionsMaxBytes. Leader; loop thread. */
#ifndef BROKER_MESSAGING_TRANSACTION_HALF_BUDGET_H
#define BROKER_MESSAGING_TRANSACTION_HALF_BUDGET_H

#include "broker/pipeline/context/context.h"

#define HALF_BUDGET_ROW_BYTES 256U /* The memory of one undecided transaction, in all tables. */
/* The budget's last eighth is for producer groups with fewer undecided transactions than this. */
#define HALF_BUDGET_FEW 256U

/* Returns true if the producer group may begin another transaction. Uncommitted ones are not counted, because
 * proposalsMaxBytes limits them. */
bool half_budget_has_room(const struct front *f, struct str group);

#endif
