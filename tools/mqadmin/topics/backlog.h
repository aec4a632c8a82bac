/* backlog.h - what `group lag` shares with backlog. */
#ifndef TOOLS_MQADMIN_BACKLOG_H
#define TOOLS_MQADMIN_BACKLOG_H

#include "tools/mqadmin/cli/verb.h"

/* Reports the lag of each group on each topic, with causes and remedies. The options -g, -t and -c narrow it. */
int backlog_report(struct admin *a, struct err *err) MUSTCHECK;

#endif
