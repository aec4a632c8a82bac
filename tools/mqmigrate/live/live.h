/* live.h - a running RocketMQ master as a source: tables from its client port, and records from its replication. */
#ifndef MQMIGRATE_LIVE_H
#define MQMIGRATE_LIVE_H

#include "common/auth/credentials.h"
#include "tools/mqmigrate/source/source.h"

/*
 * Replication begins with the first call of `next`. A reader that keeps a copy calls `acknowledge` before that, or the
 * master has to send its log from the beginning. `credentials` are lent, and may be NULL. Errors of all calls:
 *
 *   ERR_CLOSED, ERR_TIMEOUT, ERR_BUSY   The call may be repeated, and connects again.
 *   ERR_NOT_LEADER                      The broker is a slave, or has become one.
 *   ERR_LOST                            The log has been cut, or has expired before it was read.
 */
int live_open(const char *address, struct credentials *credentials, struct source **out,
              struct err *err) MUSTCHECK;

#endif
