/*
 * carry.h - deletes the log's oldest part, and carries to its end what the topics keep of that part (trim.h).
 *
 *   a carried object lies there --> read it and its small successors --> keep what is still kept --> LOG_CARRY
 *   else: the next stretch      --> its rows in the index --> read them --> LOG_CARRY, or LOG_FORGET if there are none
 *
 * Objects have the archive's format, and a worker builds them. Each step is one entry, so any leader can go on after
 * any step. Leader; loop thread.
 */
#ifndef BROKER_RETENTION_CARRY_H
#define BROKER_RETENTION_CARRY_H

#include "broker/storage/retention/deletion_order.h"

struct carrier;
struct disk_space_watch;

struct carrier *carrier_new(const struct front *f, const struct disk_space_watch *disk_space,
                            deletion_step_fn done, void *arg);
/* Waits for the worker. */
void carrier_stop(struct carrier *c);
/* Node, store and workers have called back for the last time. */
void carrier_free(struct carrier *c);

/* Deletes as much of the order as it can with about `allowance` bytes of copies, the disk's room and two seconds.
 * `order` must stay until `done`, which may be called before this returns, and is not called after modules_stop. */
void carrier_start(struct carrier *c, const struct deletion_order *order, uint64_t allowance);
/* Returns the size of all objects that this replica has proposed. */
uint64_t carrier_written(const struct carrier *c);
/* Runs a job on the carrier's thread. */
void carrier_submit(struct carrier *c, struct job *job);

#endif
