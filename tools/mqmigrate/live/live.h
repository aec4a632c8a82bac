/* live.h - a running RocketMQ master as a source: tables from its client port, and records from its replication. */
#ifndef MQMIGRATE_LIVE_H
#define MQMIGRATE_LIVE_H

#include "common/auth/credentials.h"
#include "tools/mqmigrate/source/source.h"

/* Replication begins with the first call of `next`. `credentials` are lent, and may be NULL. */
int live_open(const char *address, struct credentials *credentials, struct source **out,
              struct err *err) MUSTCHECK;

#endif
