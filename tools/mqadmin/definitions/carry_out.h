/* carry_out.h - makes the changes of a comparison. It keeps no record: a second comparison finds what is left to do. */
#ifndef TOOLS_MQADMIN_DEFINITIONS_CARRY_OUT_H
#define TOOLS_MQADMIN_DEFINITIONS_CARRY_OUT_H

#include "tools/mqadmin/cli/planning.h"
#include "tools/mqadmin/definitions/static_queues.h"

/* Runs all checks, counts the messages that would go, and drops the steps with nothing to do. It changes nothing.
 * `r` has the comparison's plan, and learns which effects the file refuses. */
int carry_out_prepare(struct comparison *c, struct runner *r, const struct static_changes *statics,
                      struct err *err) MUSTCHECK;
/* Applies the prepared plan and creates the static queues. It stops at the first failure. */
int carry_out(struct comparison *c, struct runner *r, const struct static_changes *statics,
              struct err *err) MUSTCHECK;

#endif
