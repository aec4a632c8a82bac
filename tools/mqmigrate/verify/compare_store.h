/* compare_store.h - compares a stopped RocketMQ store with the group that has imported it. */
#ifndef MQMIGRATE_COMPARE_STORE_H
#define MQMIGRATE_COMPARE_STORE_H

#include "tools/mqmigrate/source/source.h"
#include "tools/mqmigrate/target/target.h"

/* Checks that the group has the store's topics, messages, consumer groups and offsets, and prints each difference and
 * a summary. Returns ERR_DAMAGED if there is a difference. Both sides are lent, and neither is changed. It blocks. */
int compare_store(struct source *store, struct target *target, struct err *err) MUSTCHECK;

#endif
