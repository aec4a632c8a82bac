/* offsets.h - what `group reset` shares with resetOffset. */
#ifndef TOOLS_MQADMIN_OFFSETS_H
#define TOOLS_MQADMIN_OFFSETS_H

#include "tools/mqadmin/cli/verb.h"

#define FORCE_OPTION {'f', "force", OPT_VALUE, "false: no offset moves forward (true)"}

/* Moves offsets by the options of resetOffset, but without -t on all topics of the group. The report names them. */
int offsets_reset_topics(struct admin *a, struct err *err) MUSTCHECK;

#endif
