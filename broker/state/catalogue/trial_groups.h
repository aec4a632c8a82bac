/* trial_groups.h - what the other broker groups know of a new consumer group. Loop thread. */
#ifndef BROKER_STATE_CATALOGUE_TRIAL_GROUPS_H
#define BROKER_STATE_CATALOGUE_TRIAL_GROUPS_H

#include "broker/state/state.h"

/* Returns true if the catalogue shows that a group which was created here by its first use is no trial group. */
bool state_is_ordinary_elsewhere(const struct state *s, struct str group);

#endif
