/* present.h - asks a cluster for its present definitions. It changes nothing, and waits for the brokers. */
#ifndef TOOLS_MQADMIN_DEFINITIONS_PRESENT_H
#define TOOLS_MQADMIN_DEFINITIONS_PRESENT_H

#include "tools/mqadmin/cli/planning.h"
#include "tools/mqadmin/definitions/compare.h"

/* Makes a plan without steps for the cluster -c. Call planning_release in any case. */
int present_open(struct admin *a, struct planning *out, struct err *err) MUSTCHECK;
/* Adds a step with its `before` for all that the running groups have in these sections, and sorts the plan. */
int present_load(struct plan *p, const bool sections[SECTIONS], struct err *err) MUSTCHECK;
/* Fills the comparison's empty plan, and compares. The plan stays sorted. A user's step gets the file's password if the
 * broker has another one. *hidden counts those that it does not tell: they are set, but marked STEP_UNCHANGED. */
int present_compare(struct comparison *c, uint32_t *hidden, struct err *err) MUSTCHECK;

#endif
