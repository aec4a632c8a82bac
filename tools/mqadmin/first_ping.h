/*
 * first_ping.h - before a verb runs: which nameservers are there, and does any answer?
 *
 * Verbs ask one nameserver after the other. When all hang, that takes five seconds for each and ends in an error about
 * the last. So all are pinged at once first, and the operator gets the alarm by its name (common/rpc/namesrv_alarm.h).
 */
#ifndef TOOLS_MQADMIN_FIRST_PING_H
#define TOOLS_MQADMIN_FIRST_PING_H

#include "tools/mqadmin/cli/verb.h"

/* Brings a->namesrv up to date. An error: the verb needs a nameserver, and nobody on the list answers. When only
 * brokers on the list do, that is said on stderr, one of them moves to its head, and the verb may run. */
int first_ping(struct admin *a, struct err *err) MUSTCHECK;

#endif
