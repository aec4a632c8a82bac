/* store.h - the files of a stopped or crashed RocketMQ broker as a source. They are only read. */
#ifndef MQMIGRATE_STORE_H
#define MQMIGRATE_STORE_H

#include "tools/mqmigrate/source/source.h"

/* `broker_conf` may be NULL. The error names what is missing, damaged, unsupported or still in use. */
int store_open(const char *directory, const char *broker_conf, struct source **out,
               struct err *err) MUSTCHECK;

#endif
