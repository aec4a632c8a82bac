/* commands.h - the subcommands of mqmigrate. Each prints its own results; main.c prints the error. */
#ifndef MQMIGRATE_COMMANDS_H
#define MQMIGRATE_COMMANDS_H

#include "tools/mqmigrate/base/options.h"

typedef int command_fn(const struct options *o, struct err *err);

command_fn command_plan, command_users, command_import, command_follow, command_status, command_switch,
    command_abort, command_verify, command_export, command_identify;

#endif
