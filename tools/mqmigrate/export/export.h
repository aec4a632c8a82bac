/* export.h - the way back: copies a running group that refuses sends into a store on which RocketMQ starts. */
#ifndef MQMIGRATE_EXPORT_H
#define MQMIGRATE_EXPORT_H

#include "tools/mqmigrate/target/target.h"

/* The gap between the group's log and the exported one. It keeps ids distinct while the group's log grows. */
#define EXPORT_POSITION_MARGIN (1ull << 40)

/* `broker_conf` is the file with which RocketMQ will start, or NULL. It prints its progress, what it has left out, and
 * the next steps. The group is only read. */
int export_store(struct target *t, const char *directory, const char *broker_conf, struct err *err) MUSTCHECK;

#endif
