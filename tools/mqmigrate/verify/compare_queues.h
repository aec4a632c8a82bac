/* compare_queues.h - compares the bounds and messages of all queues. */
#ifndef MQMIGRATE_COMPARE_QUEUES_H
#define MQMIGRATE_COMPARE_QUEUES_H

#include "tools/mqmigrate/verify/comparison.h"
#include "tools/mqmigrate/verify/table_snapshot.h"

/* c->status must have been read before the call. A difference is no error. */
int compare_queues(struct comparison *c, const struct table_snapshot tables[SIDES],
                   struct err *err) MUSTCHECK;

#endif
