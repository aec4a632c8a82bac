/* spool_replay.h - the verb that drains a local spool, for the subject in spool.c. */
#ifndef TOOLS_MQADMIN_SPOOL_REPLAY_H
#define TOOLS_MQADMIN_SPOOL_REPLAY_H

#include "tools/mqadmin/cli/verb.h"

extern const struct admin_verb spool_replay_verb;

#endif
