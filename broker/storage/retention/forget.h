/*
 * forget.h - what must stay in the log, whatever the settings say: what some replica does not have on its disk, and
 * what a restart of this one would need. Loop thread.
 */
#ifndef BROKER_FRONT_FORGET_H
#define BROKER_FRONT_FORGET_H

#include "broker/state/state.h"
#include "dledger/node.h"

/* The leader asks: from where on does some replica, itself included, need the log to catch up? *who gets its id. The
 * log's end when all have everything on their disks. */
dl_pos_t forget_limit(const struct dl_node *n, const struct dl_store *log, const struct dl_members *members,
                      dl_peer_t self, dl_peer_t *who);

/* Every replica: segments go that lie before state_log_begin() and before the checkpoint.
 *
 * A follower whose log has no room, or that `needs_room` for a snapshot, may never get the entry that deletes. So it
 * frees what its leader has freed. It keeps its vote: that entry is committed, as is any that has carried owed
 * messages, and a replica is not elected without them. force-quorum and promoteSite pass over that election, so they
 * refuse such a replica. */
void forget_segments(struct dl_node *n, struct dl_store *log, struct state *s, bool needs_room);

#endif
