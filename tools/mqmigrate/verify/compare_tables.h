/* compare_tables.h - compares topics, groups, their rules and consumer offsets. */
#ifndef MQMIGRATE_COMPARE_TABLES_H
#define MQMIGRATE_COMPARE_TABLES_H

#include "tools/mqmigrate/verify/comparison.h"
#include "tools/mqmigrate/verify/table_snapshot.h"

/* It must come first, because it resets the tallies. It leaves what it compared in `tables`, which must be zeroed at
 * first and released in the end. A difference is no error. */
int compare_tables(struct comparison *c, struct table_snapshot tables[SIDES], struct err *err) MUSTCHECK;

#endif
