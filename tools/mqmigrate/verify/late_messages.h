/*
 * late_messages.h - what the old broker has stored after the move.
 *
 * A broker that refuses sends still handles the delays, timers, transactions and POP retries that it has. The new
 * broker has them too. Anything else was acknowledged to a client and is lost: a send that had passed the check of the
 * fence, or a consumer's send-back, which the fence does not stop.
 */
#ifndef MQMIGRATE_LATE_MESSAGES_H
#define MQMIGRATE_LATE_MESSAGES_H

#include "tools/mqmigrate/live/master.h"

/* Returns true if the broker has made this record from one that was waiting. */
bool late_messages_is_derived(const struct message *m);
/* Counts the other messages that RocketMQ has from this position on. It also works on a slave, and blocks. */
int late_messages_count_lost(struct master *rocketmq, uint64_t position, uint64_t *count,
                             struct err *err) MUSTCHECK;

#endif
