/*
 * replica.h - one simulated broker process: the product's store, state, node, front, snapshots and repair on a
 * simulated disk, without threads.
 */
#ifndef TESTS_SIM_REPLICA_H
#define TESTS_SIM_REPLICA_H

#include "broker/state/state.h"
#include "broker/storage/snapshot/snapshot_make.h"
#include "dledger/node.h"
#include "tests/lib/fakedisk.h"
#include "tests/sim/world/world.h"

#define SIM_BACKUP_DIR "backup"

struct replica;

/* Another machine for the world, with the next id and an empty disk. It is not started yet. */
struct replica *replica_add(struct world *w);
void replica_free(struct replica *r);

/* Start the process: recovery, replay. Whatever recovery refuses is a broken rule, unless something has rotted. */
void replica_start(struct replica *r);
/* End it without warning; what was not synced is kept with odds `keep` (1 = killed process, less = power
 * cut). It starts again after a while. */
void replica_crash(struct replica *r, double keep, uint64_t down_us);
/* Cut its power in the middle of a disk job or of a start, `changes` changes from now. */
void replica_arm_power_cut(struct replica *r, uint64_t changes, double keep, uint64_t down_us);
/* Its disk is gone, its machine goes down; it starts again with an empty one. Nothing when it is down. */
void replica_lose_disk(struct replica *r, uint64_t down_us);
/* The same, and it never begins a group with the new disk, as after `mqrecover rejoin`. */
void replica_rejoin(struct replica *r, uint64_t down_us);
/* A power cut that loses all unsynced entries, even if no other replica has them. */
void replica_lose_page_cache(struct replica *r, uint64_t down_us);
/* Sets trustEmptyStore for its next starts. */
void replica_trust_empty_store(struct replica *r, bool trusts);
/* Begins a backup into SIM_BACKUP_DIR on its disk. `done` may never be called. */
void replica_make_backup(struct replica *r, maker_fn done, void *arg);
/* For good. Nothing when it is down. */
void replica_switch_off(struct replica *r);
/* Like SIGSTOP for a while: nothing happens in it, then everything at once. */
void replica_pause(struct replica *r, uint64_t us);

/* No job of the worker with this name, or (NULL) of any, gets through for a while; the process lives. */
void replica_hang_disk(struct replica *r, const char *worker, uint64_t us);

uint64_t replica_paused_us(const struct replica *r); /* what is left of a pause */
bool replica_alive(const struct replica *r);
bool replica_runs(const struct replica *r); /* alive, or waiting for help with a store that it cannot open */
bool replica_is_dying(const struct replica *r); /* Nothing leaves its process any more. */
bool replica_leads(const struct replica *r);    /* or thinks so */
bool replica_serves(const struct replica *r);   /* and its own first entry is applied */
uint64_t replica_incarnation(const struct replica *r);
dl_peer_t replica_id(const struct replica *r);
/* Numbers the machines of all groups from 1. In the first group it is the id. */
dl_peer_t replica_machine(const struct replica *r);
struct dl_node *replica_node(struct replica *r); /* NULL while down */
struct state *replica_state(struct replica *r);
struct dl_store *replica_store(struct replica *r);
struct fakedisk *replica_disk(struct replica *r);
/* Up to here it has ever been told to forget the log. Restarted, it may not have applied that again yet. */
dl_pos_t replica_forgotten(const struct replica *r);
const struct dl_members *replica_first_list(const struct replica *r); /* of its configuration */
struct dl_address replica_address(dl_peer_t id);
uint64_t replica_now_ms(const struct replica *r); /* its own monotonic clock */
/* A turn of its loop: whoever calls into the product from outside calls these before and after. */
void replica_turn_begin(struct replica *r);
void replica_turn_end(struct replica *r);

/* Called by network.c and forwarding.c. */
void replica_on_relay(struct replica *r, dl_peer_t from, uint64_t ticket, const struct dl_relay *relay);
void replica_on_message(struct replica *r, const struct dl_msg *msg, struct buf *records);
void replica_on_fetch(struct replica *r, uint64_t ticket, const struct dl_fetch *fetch);
void replica_on_up(struct replica *r, dl_peer_t peer);
void replica_on_down(struct replica *r, dl_peer_t peer, bool reset);

#endif
