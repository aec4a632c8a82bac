/*
 * standby.h - a group that awaits or receives a migration serves no producers or consumers, because RocketMQ still
 * does under the same broker name (common/protocol/migration.h). Loop thread.
 */
#ifndef BROKER_REQUEST_STANDBY_H
#define BROKER_REQUEST_STANDBY_H

#include "broker/pipeline/config/settings.h"
#include "broker/state/migration/migration.h"
#include "common/rpc/dispatch.h"

/* Returns true if the group is on standby, as far as this replica has applied the log. */
bool standby_is_on(const struct settings *settings, const struct state *state);
/* Returns true, and answers the request, if the group is on standby and does not serve its code then. */
bool standby_refuses(const struct settings *settings, const struct state *state, const struct request *req);

#endif
