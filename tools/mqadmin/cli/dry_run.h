/*
 * dry_run.h - --dry-run, in one place. Every request of every verb comes by here, and requests.def says
 * whether it only reads. In a dry run changes are held back and listed, and the verb is told that they succeeded.
 * A verb that attempts a change without VERB_CHANGES ends the program, so none can be written that lacks a dry run.
 */
#ifndef TOOLS_MQADMIN_DRY_RUN_H
#define TOOLS_MQADMIN_DRY_RUN_H

#include "tools/mqadmin/cli/verb.h"

/* Run a->verb once and print its report. */
int dry_run_or_run(struct admin *a, struct err *err) MUSTCHECK;
/* Whether a request may go out. a->site.asker asks this by itself. */
bool dry_run_passes(struct admin *a, const char *address, const struct remoting_out *q, struct str body);

#endif
