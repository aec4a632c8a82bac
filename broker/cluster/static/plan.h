/*
 * plan.h - checks a mapping that a tool has sent to one group (request 513), and works out what this group does.
 *
 * A tool sends each group its whole mapping, in several steps and without a lock. So only this is taken from it:
 *
 *   a first piece on this group, for a queue that no group has ............ The queue is created.
 *   an unopened piece behind this group's open one ........................ That is sealed, and the queue moves.
 *   its epoch and its number of queues .................................... They only grow.
 *
 * The rest must agree with what the groups know. Pure.
 */
#ifndef BROKER_STATIC_PLAN_H
#define BROKER_STATIC_PLAN_H

#include "broker/cluster/static/exchange.h"

struct plan_input {
    const struct static_mapping *wish;
    const struct exchange_result *exchange;
    const struct err *own_obstacle; /* why this group can take no queue; its code is 0 if it can */
    bool is_verified;               /* see struct static_topic */
    bool imports;                   /* mqmigrate fills this group, and brings whole chains. */
};

/* Turns `mapping`, which is the exchange's, into the one to store. Sets *is_check_only if the wish only announces
 * queues that will come here: then nothing is stored, so a tool that ends after that step has changed nothing. */
int plan_change(const struct plan_input *in, struct static_mapping *mapping, bool *is_check_only,
                struct err *err) MUSTCHECK;

#endif
