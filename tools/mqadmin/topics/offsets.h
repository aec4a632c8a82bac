/* offsets.h - what `group reset` shares with resetOffset. */
#ifndef TOOLS_MQADMIN_OFFSETS_H
#define TOOLS_MQADMIN_OFFSETS_H

#include "tools/mqadmin/cli/verb.h"

#define FORCE_OPTION    {'f', "force", OPT_VALUE, "false: no offset moves forward (true)"}
#define OFFSETS_MEANING "broker-a:0=17,1=4;broker-b:0=9 with queues ascending; -1 is no offset"

/* Moves offsets by the options of resetOffset, but without -t on all topics of the group. The report names them. */
int offsets_reset_topics(struct admin *a, struct err *err) MUSTCHECK;
/* Sets the offsets of the topic -t from the list in this option, and reports in the same way. */
int offsets_set_listed(struct admin *a, char list_letter, struct err *err) MUSTCHECK;

#endif
