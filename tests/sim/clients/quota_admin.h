/* quota_admin.h - an operator who sets, changes and deletes the rate quota of one topic. */
#ifndef TESTS_SIM_QUOTA_ADMIN_H
#define TESTS_SIM_QUOTA_ADMIN_H

#include "tests/sim/world/world.h"

/* Starts the operator. The limits are of bytes or of messages, and stand for a few small messages a second. */
void quota_admin_start(struct world *w, const char *topic, bool limits_bytes);

#endif
