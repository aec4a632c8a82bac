/* unknown_names.h - keeps a misspelt topic or group from looking like an empty result, or like a change. */
#ifndef TOOLS_MQADMIN_UNKNOWN_NAMES_H
#define TOOLS_MQADMIN_UNKNOWN_NAMES_H

#include "tools/mqadmin/cli/verb.h"

/* Prints a notice for the topic -t and the consumer group -g, if they are given and do not exist. It is for subcommands
 * that succeed all the same, as scripts expect. It is silent if the servers cannot tell. */
void unknown_names_note(struct admin *a);

#endif
