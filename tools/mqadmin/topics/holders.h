/* holders.h - the subcommand listHolders. */
#ifndef TOOLS_MQADMIN_HOLDERS_H
#define TOOLS_MQADMIN_HOLDERS_H

#include "tools/mqadmin/cli/verb.h"

extern const struct admin_verb list_holders_verb;

#endif
