/* master_tables.h - the tables of a running broker, as source.h describes them. */
#ifndef MQMIGRATE_MASTER_TABLES_H
#define MQMIGRATE_MASTER_TABLES_H

#include "tools/mqmigrate/live/master.h"

/* ERR_UNSUPPORTED names a static topic. *out is NULL after an error, or if this version has no such table. */
int master_table(struct master *m, enum source_table which, struct json_doc **out, struct err *err) MUSTCHECK;
int master_timer_progress(struct master *m, uint64_t *ms, struct err *err) MUSTCHECK;

#endif
