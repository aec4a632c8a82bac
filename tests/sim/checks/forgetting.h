/*
 * forgetting.h - watches the product's retention (broker/storage/retention), by which the log forgets its oldest part.
 * The rules (tests/sim/README.md):
 *
 *   R11 replicas that have applied the same keep the log from the same position on, also after a restart
 *   B15 the log is not forgotten beyond what a member has on its disk, unless one of these held at the leader's
 *       decision:
 *       - the leader had no connection to it, or it had lost its log
 *       - it lacked an entry that the leader's files lacked too, or had since installed a snapshot of which the leader
 *         had not heard
 *       - the leader had led for 30 s, and had heard of no progress of it in that time
 *       - the store's last measurement showed the leader's disk 83 % full, or without room for another segment,
 *         for carrying, and for the copies of undecided transactions
 *   B48 a full replica frees only what a committed entry deletes, even if it has not applied that entry
 *
 * The checker finds that out from the disks and the messages between replicas, and takes no verdict from retention.
 */
#ifndef TESTS_SIM_FORGETTING_H
#define TESTS_SIM_FORGETTING_H

#include "broker/state/state.h"
#include "dledger/node.h"
#include "tests/sim/world/world.h"

struct forgetting;

struct forgetting *forgetting_new(struct world *w);
void forgetting_free(struct forgetting *f);

/* A replica has applied CMD_LOG_FORGET, CMD_LOG_CARRY or CMD_TOPICS_TRIM. From where on it is to keep the log, by all
 * such entries until now. */
dl_pos_t forgetting_on_apply(struct forgetting *f, struct replica *r, const struct dl_entry *e,
                             const struct state_result *result);
/* The same by all entries that any replica has applied. */
dl_pos_t forgetting_begin(const struct forgetting *f);
/* The queues' beginnings move ahead of the log's. This is how far they may have gone. */
dl_pos_t forgetting_trimmed_before(const struct forgetting *f);
/* Messages before this position may be gone, unless they are owed. With an archive none is, except from lite topics. */
dl_pos_t forgetting_deleted_before(const struct forgetting *f, bool is_lite);
/* A replica receives this message; it is elected; it has installed a snapshot. */
void forgetting_on_message(struct forgetting *f, struct replica *r, const struct dl_msg *msg);
void forgetting_on_elected(struct forgetting *f, const struct replica *r);
void forgetting_on_installed(struct forgetting *f, const struct replica *r);
/* A replica has loaded its checkpoint. */
void forgetting_look(struct forgetting *f, struct replica *r);

#endif
