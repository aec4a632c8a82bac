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

/* Every replica: segments go that lie before state_log_begin() and before the checkpoint. */
void forget_segments(struct dl_node *n, const struct dl_store *log, const struct state *s);

#endif
