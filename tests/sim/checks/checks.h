/*
 * checks.h - what must hold of replicas, whatever goes wrong. The rules' numbers are those of
 * tests/sim/README.md; what clients were promised is in history.h. A majority is one of the voters of the list
 * in the leader's log (roster.h).
 *
 * After every event:
 *   R1  one leader per term                     R2  a leader only appends to its log
 *   R3  logs with an equal entry (index and term) are equal up to it
 *   R4  a new leader has every committed entry  R5  one entry per index is applied, the same everywhere
 *   R6  the commit index never falls, and nothing committed is cut
 *   R7  a vote, and the term that any message names, are on the medium before they are spoken of
 *   R8  what was reported durable is there after a power cut; nothing else is acknowledged; what is committed is
 *       durable on a majority
 *   R9  nothing is served before the leader's own first entry is applied
 *   R12 a snapshot holds committed entries only, and no fewer than its replica had; it takes and gives no vote
 *   M4  a leader is a voter, and a majority has voted for it
 *   D2  a replica that has given up its log counts in no majority
 *   A1  with ASYNC_FLUSH only lazy entries are reported before they are synced; R8 lets a power cut take those
 *   A2  a replica that has lost committed entries in this way counts in no majority
 *   D3  one that has cut off a damaged last batch votes as if it still had it
 *   B9  nobody has a lease once another one was elected in a newer term
 *   L2  a leader that no majority answers gives up
 *   L3  a leader whose disk hangs while a majority goes on hands over
 * Now and then, and at the end:
 *   R11 replicas that have applied the same have equal states
 */
#ifndef TESTS_SIM_CHECKS_H
#define TESTS_SIM_CHECKS_H

#include "broker/state/state.h"
#include "dledger/node.h"
#include "tests/sim/checks/roster.h"

struct checks *checks_new(struct world *w);
void checks_free(struct checks *c);

/* From replicas and network. */
void checks_on_send(struct checks *c, const struct dl_msg *msg);
void checks_on_persisted(struct checks *c, struct replica *r, dl_index_t index, dl_term_t term);
void checks_on_apply(struct checks *c, struct replica *r, const struct dl_entry *e,
                     const struct state_result *result);
void checks_on_changed(struct checks *c, struct replica *r, const struct dl_node_status *status);
void checks_after_turn(struct checks *c, struct replica *r);
void checks_on_crash(struct checks *c, struct replica *r);
/* A power cut with ASYNC_FLUSH; `loses`: what it has reported and not synced may be gone. */
void checks_on_fence_due(struct checks *c, struct replica *r, bool loses);
/* The next start may cut off entries that this replica, which is down, has reported durable. */
void checks_on_last_batch_damaged(struct checks *c, struct replica *r);
void checks_on_disk_lost(struct checks *c, struct replica *r);
/* All replicas are down, and the group may go on without the entries after this one. */
void checks_on_history_lost(struct checks *c, dl_index_t kept);
void checks_on_set_aside(struct checks *c, struct replica *r); /* a start has found its log given up */
/* A start has ended with this log; before that, if it is a snapshot's. */
void checks_on_installed(struct checks *c, struct replica *r, const struct dl_store_view *log);
void checks_on_recovered(struct checks *c, struct replica *r, const struct dl_store_view *log);

/* The log is to be forgotten up to this position, and this replica is not to need a snapshot for that. */
void checks_on_forgotten(struct checks *c, struct replica *r, dl_pos_t before);

/* For checkers and faults. Who has reported this entry durable; who, by its medium, counts in no majority. */
set_t checks_who_has(struct checks *c, dl_index_t index, dl_term_t term);
set_t checks_who_is_blank(struct checks *c);
bool checks_has_committed(struct checks *c, struct replica *r, dl_index_t index); /* on its disk */
bool checks_is_committed(const struct checks *c, dl_index_t index, dl_term_t term);
dl_peer_t checks_leader_of(struct checks *c, dl_term_t term);
struct list checks_list_of(struct checks *c, struct replica *r); /* at the end of its newest turn */

/* All members live, healed and idle: equal and complete. False while they still differ. */
bool checks_converged(struct checks *c);
uint64_t checks_entries_behind(struct checks *c); /* of the member that has applied least */
void checks_at_end(struct checks *c);

#endif
