/* guards.h - refuses, before the first change, what cannot be finished. admin/plans/effects.h judges what does harm. */
#ifndef TOOLS_MQADMIN_DEFINITIONS_GUARDS_H
#define TOOLS_MQADMIN_DEFINITIONS_GUARDS_H

#include "tools/mqadmin/definitions/static_queues.h"

/* Checks the sorted steps and the static topics. It asks brokers, changes nothing, and names the line in an error. */
int guards_check(const struct comparison *c, const struct static_changes *statics, struct err *err) MUSTCHECK;

#endif
