/* half_budget.c - see half_budget.h. Replicas may have different budgets, so apply never asks. */
#include "broker/messaging/transaction/half_budget.h"

#include "broker/pipeline/config/settings.h"
#include "broker/state/state.h"

bool half_budget_has_room(const struct front *f, struct str group)
{
    uint64_t max = (uint64_t)f->settings->transactions_max_bytes / HALF_BUDGET_ROW_BYTES;
    uint32_t count = state_half_count(f->state);
    return count < max - max / 8 || (count < max && state_half_count_of(f->state, group) < HALF_BUDGET_FEW);
}
