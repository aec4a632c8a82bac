/*
 * founding.h - asks the nameservers whether a group of this name has existed.
 *
 * Replicas with empty stores cannot tell a new group from one that has lost all its disks. A nameserver can: it knows
 * the groups that have registered since its start, and on disk those with dLegerFoundOnce. RocketMQ's know none.
 */
#ifndef BROKER_REGISTRATION_FOUNDING_H
#define BROKER_REGISTRATION_FOUNDING_H

#include "broker/pipeline/config/settings.h"

/* Blocks, on a loop of its own: call it before the broker serves. Without dLegerFoundOnce it waits briefly and takes
 * silence for "no". With it, it waits until one nameserver says yes or all say no. */
int founding_ask(const struct settings *settings, bool *was_founded, struct err *err) MUSTCHECK;

#endif
