/* following.h - says on standard error what becomes of a change on the members that are down. */
#ifndef TOOLS_MQADMIN_FOLLOWING_H
#define TOOLS_MQADMIN_FOLLOWING_H

#include "admin/plans/runner.h"
#include "tools/mqadmin/cli/verb.h"

#define GROUP_DOWN_CURE "if it is gone for good, see cleanBrokerMetadata"

void following_print(const struct admin *a, const char *member);
/* The member will not get the change. The command goes on, and ends with status 1. */
void following_print_missed(struct admin *a, const char *member);
/* Does one of these for each absent member that is changed. `rc` is the result of applying the change. Asking
 * what no merge does gives status 1, too. */
void following_print_change(struct admin *a, const struct runner *r, int rc);

#endif
